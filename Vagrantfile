# -*- mode: ruby -*-
# Three machines that form one tapmesh cluster. vagrant/README.md lists the hosts, providers and variables.
#
#   vagrant up                      virtual machines
#   vagrant up --provider=docker    containers, which need no box
#   vagrant provision --provision-with smoke

require_relative "vagrant/triggers"

# With less than 1024 MB, an arm64 guest of VirtualBox 7.2 hangs in the firmware.
memory = Integer(ENV.fetch("TAPMESH_MEMORY", Tapmesh::Boxes::ARM64 ? "1024" : "768"), exception: false)
cpus = Integer(ENV.fetch("TAPMESH_CPUS", "1"), exception: false)
emulate = ENV["TAPMESH_EMULATE"] == "1"

abort "TAPMESH_MEMORY=#{ENV['TAPMESH_MEMORY']}: a node needs at least 512 MB; specify a number" if memory.to_i < 512
abort "TAPMESH_CPUS=#{ENV['TAPMESH_CPUS']}: a node needs at least 1 CPU; specify a number" if cpus.to_i < 1

# The other machines need the package and the join token of the first.
ENV["VAGRANT_NO_PARALLEL"] = "1"
# Without access to Windows, Vagrant's search for VirtualBox makes every command fail in WSL.
ENV["VAGRANT_DEFAULT_PROVIDER"] ||= "docker" if Vagrant::Util::Platform.wsl? && !Vagrant::Util::Platform.wsl_windows_access?

Vagrant.configure("2") do |config|
  config.vm.box_check_update = false
  config.vm.boot_timeout = emulate ? 1800 : 600
  config.vm.graceful_halt_timeout = 600 if emulate
  # vagrant-libvirt shuts the guest down despite --force, unless there is no time for that.
  config.vm.graceful_halt_timeout = 0 unless (ARGV & %w[-f --force]).empty?
  config.ssh.insert_key = false if emulate
  # Every kind of synced folder needs something on the host or in the box. The provisioner uploads its files instead.
  config.vm.synced_folder ".", "/vagrant", disabled: true

  config.trigger.before :up do |trigger|
    trigger.name = "prepare the provider"
    trigger.ruby { |_, machine| Tapmesh::Triggers.before_up(machine) }
  end
  config.trigger.after :up do |trigger|
    trigger.name = "check the cluster after the last machine"
    trigger.ruby { |_, machine| Tapmesh::Triggers.after_up(machine) }
  end
  config.trigger.after :destroy do |trigger|
    trigger.name = "clean up"
    trigger.ruby { |_, machine| Tapmesh::Triggers.after_destroy(machine) }
  end

  # Without --provider, Vagrant uses the first of these that is usable. vagrant/providers.rb has the same order.
  config.vm.provider :virtualbox do |machine|
    machine.memory = memory
    machine.cpus = cpus
    machine.linked_clone = true
    machine.default_nic_type = "virtio"
  end
  config.vm.provider :libvirt do |machine|
    machine.memory = memory
    machine.cpus = cpus
    machine.qemu_use_session = false
    machine.management_network_name = "tapmesh-management"
    if emulate
      machine.driver = "qemu"
      machine.machine_type = "q35"
      machine.cpu_mode = "custom"
      machine.cpu_model = "EPYC-Rome"
      machine.cpu_fallback = "allow"
      machine.disk_driver cache: "unsafe"
      machine.graphics_type = "none"
      machine.video_type = "none"
    end
  end
  %i[vmware_desktop parallels].each do |provider|
    config.vm.provider provider do |machine|
      machine.memory = memory
      machine.cpus = cpus
    end
  end
  config.vm.provider :docker
  # This includes the providers of other plugins.
  hypervisors = Vagrant.plugin("2").manager.providers.keys - [:docker]

  Tapmesh::NODES.each do |name, address|
    first = name == Tapmesh::FIRST
    config.vm.define name, primary: first do |node|
      # "vagrant validate --ignore-provider" needs a box without a provider.
      node.vm.box = Tapmesh::Boxes::OWN
      node.vm.provider :docker do |container, override|
        override.vm.box = nil
        Tapmesh::Containers.configure(container, override.vm, name)
      end
      hypervisors.each do |provider|
        node.vm.provider provider do |_, override|
          Tapmesh::Boxes.configure(override.vm, provider)
          # provision.sh sets the host name: Vagrant would restart every interface for it.
          override.vm.network :private_network, ip: address, netmask: "255.255.255.0",
            libvirt__network_name: "tapmesh-underlay", libvirt__forward_mode: "none",
            libvirt__dhcp_enabled: false
        end
      end
      node.vm.provision :tapmesh_node
      node.vm.provision "smoke", type: :tapmesh_smoke, run: "never" if first
    end
  end
end
