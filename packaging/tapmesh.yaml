# Configuration of the tapmesh daemon. Every setting is optional. For the full list, see
# /usr/share/doc/tapmesh/docs/reference/settings.md.
#
# Set underlay.address to the address at which other nodes reach this host. Without it, the daemon
# uses the interface of the default route. After a change, run: systemctl restart tapmesh

#underlay:
#  address: 192.168.56.11
