# Prepares the nodes of the docker provider. It builds the image and creates the network itself: with "build_dir",
# "vagrant reload" would erase a node, and older Vagrant releases misread the builds and networks of current engines.
require "ipaddr"
require "socket"
require "vagrant/util/keypair"
require_relative "boxes"
require_relative "checkout"
require_relative "failure"

module Tapmesh
  module Containers
    IMAGE = "tapmesh-node".freeze
    NETWORK = "tapmesh-underlay".freeze
    SUBNET = "#{IPAddr.new(NODES[FIRST]).mask(24)}/24".freeze
    FIRST_SSH_PORT = 22_011
    PORTS = ENV.fetch("TAPMESH_PORTS", "8000,8080").split(",").map { |port| Integer(port, 10, exception: false).to_i }.uniq

    module_function

    def configure(container, vm, name)
      container.image = IMAGE
      container.name = "tapmesh-#{name}"
      container.has_ssh = true
      container.privileged = true
      container.stop_timeout = (ARGV & %w[-f --force]).empty? ? 120 : 0
      # The engine sees a reboot as a failure of the container.
      container.create_args = %W[
        --hostname=#{name} --network=#{NETWORK} --ip=#{NODES[name]} --cgroupns=private --restart=on-failure
        --tmpfs=/run:exec,mode=755
      ] + NODES.map { |other, address| "--add-host=#{other}:#{address}" }
      container.create_args << "--memory=#{ENV['TAPMESH_MEMORY']}m" if ENV["TAPMESH_MEMORY"]
      container.create_args << "--cpus=#{ENV['TAPMESH_CPUS']}" if ENV["TAPMESH_CPUS"]
      # A container keeps its ports, and Vagrant would give those of a halted one, from 2222 on, to the next machine.
      vm.network :forwarded_port, id: "ssh", guest: 22, host: FIRST_SSH_PORT + NODES.keys.index(name),
        host_ip: "127.0.0.1", auto_correct: true
      return unless name == FIRST
      # Docker Desktop does not route the nodes' addresses to the host.
      (PORTS | [UI_PORT]).each do |port|
        vm.network :forwarded_port, guest: port, host: port, host_ip: "127.0.0.1", auto_correct: true
      end
    end

    # Runs before Vagrant creates the container.
    def prepare(machine)
      unless PORTS.all? { |port| port.between?(1, 65_535) && port != 22 }
        raise Failure, "TAPMESH_PORTS=#{ENV['TAPMESH_PORTS']}: specify TCP ports other than 22, as in 8000,8080"
      end
      ENV.slice(*Boxes::VARIABLES).each_key { |name| machine.ui.warn("#{name} does not apply to the docker provider.") }
      if docker(machine, "info").match?(/^\s*(rootless|userns)\s*$/)
        raise Failure, "this Docker engine uses a user namespace, in which a node cannot run; " \
          "select an engine that runs as root with: docker context use NAME"
      end
      remove_unstarted(machine)
      refuse_taken_name(machine)
      build_image(machine)
      create_network(machine)
    end

    # Vagrant does not record a container whose first start failed. Such a container has no data.
    def remove_unstarted(machine)
      find(machine, "name=^#{machine.provider_config.name}$", "status=created")
        .each { |id| docker(machine, "rm", "--volumes", id) }
    end

    def refuse_taken_name(machine)
      name = machine.provider_config.name
      return if find(machine, "name=^#{name}$").empty?
      raise Failure, "the container #{name} exists, but this directory has no record of it; run \"vagrant destroy\" " \
        "in the directory that created it, or delete it and its data with: docker rm --force --volumes #{name}"
    end

    def build_image(machine)
      proxy = %w[http_proxy https_proxy].to_h { |name| [name, ENV["TAPMESH_PROXY"]] }
      # A proxy's URL may contain a password, so the values go into the environment.
      arguments = proxy.merge("BASE" => ENV["TAPMESH_BASE_IMAGE"]).reject { |_, value| value.to_s.empty? }
      machine.ui.detail("Building the image #{IMAGE}. The first build takes a few minutes.")
      result = Vagrant::Util::Subprocess.execute("docker", "build", "--tag", IMAGE,
        *arguments.keys.map { |name| "--build-arg=#{name}" }, File.join(ROOT, "vagrant", "container"), env: arguments)
      return if result.exit_code == 0
      output = (result.stdout.b + result.stderr.b).force_encoding("UTF-8").scrub.lines.last(20).join
      raise Failure, "#{output}\nDocker could not build #{IMAGE}. If it cannot pull Debian's image, set " \
        "TAPMESH_BASE_IMAGE to a mirror's; if apt cannot download, set TAPMESH_PROXY."
    end

    def create_network(machine)
      return if machine.provider.driver.existing_named_network?(NETWORK)
      taken = Socket.getifaddrs.find { |link| link.addr&.ipv4? && IPAddr.new(SUBNET).include?(link.addr.ip_address) }
      # Elsewhere, the engine runs in a virtual machine with its own routes.
      if taken && Vagrant::Util::Platform.linux?
        raise Failure, "the host's interface #{taken.name} already uses #{SUBNET}; choose another subnet in vagrant/nodes"
      end
      docker(machine, "network", "create", "--subnet", SUBNET, NETWORK)
    end

    # "docker network prune" removes the network of halted nodes, and a container refers to its network by ID.
    def reconnect(machine)
      create_network(machine)
      driver = machine.provider.driver
      id = driver.inspect_container(machine.id).dig("NetworkSettings", "Networks", NETWORK, "NetworkID")
      return if id == driver.inspect_network(NETWORK).dig(0, "Id")
      driver.disconnect_network(NETWORK, machine.id) if id
      docker(machine, "network", "connect", "--ip", NODES[machine.name.to_s], NETWORK, machine.id)
    end

    # A privileged container gives root on the host, so it never accepts Vagrant's well-known key.
    def authorize(machine)
      _, private_key, public_key = Vagrant::Util::Keypair.create
      file = machine.data_dir.join("private_key")
      File.binwrite(file, private_key, perm: 0o600)
      host = machine.env.host
      host.capability(:set_ssh_key_permissions, file) if host.capability?(:set_ssh_key_permissions)
      machine.provider_config.env["AUTHORIZED_KEY"] = public_key
    end

    def clean_up(machine)
      remove_unstarted(machine)
      return unless machine.provider.driver.existing_named_network?(NETWORK)
      docker(machine, "network", "rm", NETWORK) if find(machine, "network=#{NETWORK}").empty?
    end

    # The node's port => "ADDRESS:PORT" on the host. Vagrant chooses another port if one is taken.
    def forwarded_ports(machine)
      docker(machine, "port", machine.id).scan(%r{^(\d+)/tcp -> (\S+)}).to_h { |port, target| [port.to_i, target] }
        .reject { |port, _| port == 22 }
    end

    # The IDs of the containers that match all filters.
    def find(machine, *filters)
      docker(machine, "ps", "--all", "--quiet", *filters.map { |filter| "--filter=#{filter}" }).split
    end

    def docker(machine, *arguments)
      machine.provider.driver.execute("docker", *arguments)
    end

    class Plugin < Vagrant.plugin("2")
      name "tapmesh containers"
      # A trigger would run too early: the provider empties the machine's directory before this step.
      action_hook(:tapmesh_key) do |hook|
        require Vagrant.source_root.join("plugins", "providers", "docker", "action").to_s
        hook.before(VagrantPlugins::DockerProvider::Action::Pull, ->(env) { Containers.authorize(env[:machine]) })
      end
    end
  end
end
