# What happens on the host before and after "vagrant up" starts a machine.
require_relative "boxes"
require_relative "containers"
require_relative "provisioners"

module Tapmesh
  module Triggers
    module_function

    # By itself, Vagrant chooses for each new machine separately. On macOS and Windows, it also tries to install
    # VirtualBox although another provider is usable.
    def choose_provider(environment)
      ENV["VAGRANT_DEFAULT_PROVIDER"] ||= (environment.active_machines.dig(0, 1) || environment.default_provider).to_s
    rescue Vagrant::Errors::NoDefaultProvider
      raise Failure, "Vagrant found no usable provider; start Docker, or install a provider that vagrant/README.md lists"
    end

    def before_up(machine)
      provider = machine.provider_name
      Containers.reconnect(machine) if provider == :docker && machine.state.id == :stopped
      return unless [nil, "preparing"].include?(machine.id)
      name, other = machine.env.active_machines.find { |_, active| active != provider }
      raise Failure, "#{name} uses #{other}, and all nodes need the same provider; run: vagrant up --provider=#{other}" if name
      if provider == :hyperv
        raise Failure, "Vagrant cannot create a private network on Hyper-V; " \
          "install VirtualBox or Docker, and run: vagrant up --provider=virtualbox (or docker)"
      end
      provider == :docker ? Containers.prepare(machine) : Boxes.check(machine)
    end

    def after_destroy(machine)
      Containers.clean_up(machine) if machine.provider_name == :docker
    end

    def print_first_steps(environment)
      first = Guest.find(FIRST, environment)
      return unless first&.running? && first.member?
      ports = first.machine.provider_name == :docker ? Containers.forwarded_ports(first.machine) : {}
      ui = ports.delete(UI_PORT) || "#{NODES[FIRST]}:#{UI_PORT}"
      token = first.read("cat #{Guest::HOME}/ui-token 2>/dev/null || true")
      lines = ports.map { |port, target| "Published port #{port}: http://#{target}/" }
      lines.unshift("Web UI: http://#{ui}/#token=#{token}") unless token.empty?
      steps = File.readlines(File.join(ROOT, "scripts", "lab.d", "first-steps.txt"), chomp: true, encoding: "UTF-8")
      lines += ["", "Open a root shell with \"vagrant ssh #{FIRST}\" and \"sudo -s\", and try:", ""]
      environment.ui.info(["", *lines, *steps.map { |step| "  #{step}" }].join("\n"))
    end

    class Plugin < Vagrant.plugin("2")
      name "tapmesh provider"
      action_hook(:tapmesh_provider, :environment_load) do |hook|
        next unless ARGV.grep_v(/\A-/).first == "up" && ARGV.none?(/\A(--provider|--help|-h)/)
        hook.append(->(env) { Triggers.choose_provider(env[:env]) })
      end
    end
  end
end
