# Passive FTP announces the host's address and a published port. vsftpd refuses a data connection from another address
# than that of the control connection: https://github.com/garethflowers/docker-ftp-server/issues/14
services:
  ftp:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    # As process 1, vsftpd exits after its first session.
    command: sh -c 'vsftpd /etc/vsftpd.conf & wait'
    ports: ["20-21:20-21", "40000-40009:40000-40009"]
    configs: [{ source: vsftpd, target: /etc/vsftpd.conf }]
configs:
  vsftpd:
    content: |
      listen=YES
      anonymous_enable=YES
      anon_root=/www
      secure_chroot_dir=/var/empty
      seccomp_sandbox=NO
      connect_from_port_20=YES
      pasv_address=${NODE1}
      pasv_min_port=40000
      pasv_max_port=40009
