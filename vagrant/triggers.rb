# What happens on the host before and after "vagrant up" starts a machine.
require_relative "boxes"
require_relative "containers"
require_relative "providers"
require_relative "provisioners"

module Tapmesh
  module Triggers
    module_function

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

    def after_up(machine)
      return unless machine.name.to_s == last_to_start
      guests = NODES.keys.filter_map { |name| Guest.find(name, machine.env) }.select(&:running?)
      members, others = guests.partition(&:member?)
      unless others.empty? || ARGV.include?("--no-provision")
        raise Failure, "#{others.first.name} is running, but is not in the cluster; run: vagrant up --provision"
      end
      return if members.empty?
      verify(members)
      print_first_steps(members.first) if members.size > 1 && members.first.name == FIRST
    end

    # Vagrant has no stable trigger for the end of a command. An argument is a name or a /regular expression/.
    def last_to_start
      targets = ARGV.flat_map do |word|
        pattern = word[%r{\A/(.+)/\z}, 1]
        pattern ? NODES.keys.grep(Regexp.new(pattern)) : NODES.keys & [word]
      end
      targets.last || NODES.keys.last
    end

    def verify(members)
      guest = members.first
      guest.info("Checking the cluster...")
      guest.prepare
      guest.run("verify.sh", *members.map(&:name),
        failure: "the cluster does not work; fix the cause above and run: vagrant up")
    end

    def print_first_steps(first)
      ports = first.machine.provider_name == :docker ? Containers.forwarded_ports(first.machine) : {}
      ui = ports.delete(UI_PORT) || "#{NODES[FIRST]}:#{UI_PORT}"
      token = first.read("cat #{Guest::HOME}/ui-token 2>/dev/null || true")
      lines = ports.map { |port, target| "Published port #{port}: http://#{target}/" }
      lines.unshift("Web UI: http://#{ui}/#token=#{token}") unless token.empty?
      steps = File.readlines(File.join(ROOT, "scripts", "lab.d", "first-steps.txt"), chomp: true, encoding: "UTF-8")
      lines += ["", "Open a root shell with \"vagrant ssh #{FIRST}\" and \"sudo -s\", and try:", ""]
      first.machine.env.ui.info(["", *lines, *steps.map { |step| "  #{step}" }].join("\n"))
    end
  end
end
