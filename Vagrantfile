# -*- mode: ruby -*-
# The lab on real machines: three nodes, a daemon on each, one cluster. vagrant/README.md explains it.
#
#   vagrant up                        VirtualBox, or --provider=libvirt
#   vagrant/smoke.sh
#
# TAPMESH_BOX=debian/bookworm64   another box; it must be Debian or Ubuntu with systemd
# TAPMESH_MEMORY=768              memory of each machine in MB; TAPMESH_CPUS=1
# TAPMESH_OFFLINE=1               install only the packages in dist/packages
# TAPMESH_EMULATE=1               libvirt without KVM: slow, but works anywhere; vagrant/vmlab sets it

nodes = File.readlines(File.join(__dir__, "vagrant", "nodes"), chomp: true)
  .reject { |line| line.empty? || line.start_with?("#") }.map(&:split)
memory = Integer(ENV.fetch("TAPMESH_MEMORY", "768"))
cpus = Integer(ENV.fetch("TAPMESH_CPUS", "1"))
emulate = ENV["TAPMESH_EMULATE"] == "1"
offline = ENV.fetch("TAPMESH_OFFLINE", "0")

abort "TAPMESH_MEMORY=#{memory}: a node needs at least 512 MB" if memory < 512
packages = File.join(__dir__, "dist", "packages")
Dir.mkdir(File.dirname(packages)) unless Dir.exist?(File.dirname(packages))
Dir.mkdir(packages) unless Dir.exist?(packages)

# Machines start in parallel, and each runs the trigger.
packaging = Mutex.new

Vagrant.configure("2") do |config|
  config.vm.box = ENV.fetch("TAPMESH_BOX", "debian/bookworm64")
  config.vm.box_check_update = false
  config.vm.guest = :debian
  config.vm.boot_timeout = emulate ? 1800 : 600
  config.vm.graceful_halt_timeout = 600 if emulate
  # vagrant-libvirt shuts the guest down despite --force, unless there is no time for that.
  config.vm.graceful_halt_timeout = 0 unless (ARGV & %w[-f --force]).empty?
  config.ssh.insert_key = false if emulate
  config.vm.synced_folder ".", "/vagrant", disabled: true
  config.vm.synced_folder "vagrant", "/tapmesh/vagrant", type: "rsync"
  config.vm.synced_folder "dist/packages", "/tapmesh/packages", type: "rsync"

  # The package is made here and not in the machines, so that these need no compiler.
  config.trigger.before :up do |trigger|
    trigger.name = "package"
    trigger.ruby do
      packaging.synchronize do
        if Dir.glob(File.join(packages, "tapmesh_*.deb")).empty?
          system(File.join(__dir__, "scripts", "package"), "deb") or
            raise "scripts/package could not build the package; it needs Linux with dpkg"
        end
      end
    end
  end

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
  %i[vmware_desktop hyperv].each do |provider|
    config.vm.provider provider do |machine|
      machine.memory = memory
      machine.cpus = cpus
    end
  end

  nodes.each_with_index do |(name, address), number|
    config.vm.define name, primary: number.zero? do |node|
      # provision.sh gives the name: Vagrant would restart every device of the machine for it.
      node.vm.network :private_network, ip: address, netmask: "255.255.255.0",
        libvirt__network_name: "tapmesh-underlay", libvirt__forward_mode: "none",
        libvirt__dhcp_enabled: false
      node.vm.provision :shell, path: "vagrant/provision.sh", args: [name],
        env: { "TAPMESH_OFFLINE" => offline, "TAPMESH_EMULATE" => emulate ? "1" : "0" }
    end
  end
end
