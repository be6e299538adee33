# What happens on the host before and after "vagrant up" starts a machine.
require_relative "boxes"
require_relative "containers"
require_relative "provisioners"

module Tapmesh
  module Triggers
    module_function

    def before_up(machine)
      return unless [nil, "preparing"].include?(machine.id)
      provider = machine.provider_name
      name, other = machine.env.active_machines.find { |_, active| active != provider }
      raise Failure, "#{name} uses #{other}, and all nodes need the same provider; run: vagrant up --provider=#{other}" if name
      if provider == :hyperv
        raise Failure, "Vagrant cannot create a private network on Hyper-V; " \
          "install VirtualBox or Docker, and run: vagrant up --provider=virtualbox (or docker)"
      end
      provider == :docker ? Containers.prepare(machine) : Boxes.check(machine)
    end

    def after_destroy(machine)
      Containers.remove_unused_network(machine) if machine.provider_name == :docker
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
  end
end
