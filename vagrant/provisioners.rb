# The Vagrantfile's provisioners. They use only Vagrant's own Ruby and SSH client, so they work alike on every host.
require "fileutils"
require "shellwords"
require "tempfile"
require "vagrant/util/which"
require_relative "checkout"
require_relative "failure"

module Tapmesh
  # Runs commands as root on a machine, and copies files.
  class Guest
    HOME = "/tapmesh".freeze
    # Vagrant reports success if the connection is reset, so a script has passed only if this line follows its output.
    PASSED = "tapmesh-script-passed".freeze
    VARIABLES = %w[
      TAPMESH_OFFLINE TAPMESH_EMULATE TAPMESH_PROXY TAPMESH_NPM_REGISTRY SMOKE_WAIT_SECONDS SMOKE_BOOT_SECONDS
    ].freeze

    # nil if Vagrant has not created the machine.
    def self.find(name, environment)
      provider = environment.active_machines.to_h[name.to_sym]
      provider && new(environment.machine(name.to_sym, provider))
    end

    def self.running(name, environment)
      guest = find(name, environment) or raise Failure, "#{name} does not exist; run: vagrant up"
      guest.running? ? guest : raise(Failure, "#{name} is not running; run: vagrant up")
    end

    attr_reader :machine

    def initialize(machine)
      @machine = machine
    end

    def name
      @machine.name.to_s
    end

    def running?
      @machine.communicate.ready?
    end

    def member?
      read("test ! -d /var/lib/tapmesh/identity || echo member") == "member"
    end

    def user
      @machine.ssh_info[:username]
    end

    def info(text)
      @machine.ui.detail(text)
    end

    # Returns standard output. `next_step` ends the error message.
    def read(command, next_step = "run: vagrant provision #{@machine.name}")
      output = Hash.new { |streams, name| streams[name] = "".b }
      code = @machine.communicate.sudo(command, error_check: false) { |stream, data| output[stream] << data.b }
      return output[:stdout].strip if code == 0
      raise Failure, "#{@machine.name}: \"#{command}\" failed: #{output[:stderr].force_encoding('UTF-8').scrub.strip}; #{next_step}"
    end

    # Runs a script of vagrant/ and shows its output.
    def run(script, *arguments, failure:)
      pending = "".b
      passed = false
      words = ["#{HOME}/vagrant/#{script}", *arguments].shelljoin
      command = "set -a; . #{HOME}/variables; #{words} </dev/null 2>&1 && echo #{PASSED}"
      @machine.communicate.sudo(command, error_check: false) do |_, data|
        *lines, pending = (pending + data.b).split("\n", -1) unless data.empty?
        lines&.each { |line| line.chomp == PASSED ? passed = true : info(line.force_encoding("UTF-8").scrub) }
      end
      raise Failure, "#{@machine.name}: #{failure}" unless passed
    end

    # Uploads the scripts and the host's settings. A proxy's URL may contain a password, so they go into a file.
    def prepare
      read("install -d -m 700 -o #{user.shellescape} #{HOME} #{HOME}/packages")
      write("variables", ENV.slice(*VARIABLES).map { |name, value| "#{name}=#{value.shellescape}\n" }.join)
      write("vagrant.tar.gz", Checkout.archive(%w[vagrant/* scripts/lab.d/{stand-ins,unpack-docker-cli}]))
      read("cd #{HOME} && rm -rf vagrant scripts && tar -xmzf vagrant.tar.gz && rm vagrant.tar.gz")
    end

    def write(name, content)
      Tempfile.create("tapmesh", binmode: true) do |file|
        file.write(content)
        file.close
        upload(file.path, name)
      end
    end

    def upload(path, name)
      @machine.communicate.upload(path, "#{HOME}/#{name}")
    end

    def download(name, path)
      @machine.communicate.download("#{HOME}/#{name}", path)
    end
  end

  # Installs the package, and creates or joins the cluster.
  class NodeProvisioner < Vagrant.plugin("2", :provisioner)
    def provision
      name = @machine.name.to_s
      guest = Guest.new(@machine)
      refuse_second_cluster if name == FIRST && !guest.member?
      guest.read("apt-get --version && systemd-run --version", "use a Debian or Ubuntu box with systemd")
      guest.prepare
      # A new machine may be updating itself, and one that lost power may have half-installed packages.
      guest.read("systemd-run --quiet --wait " \
        "-p After='cloud-final.service apt-daily.service apt-daily-upgrade.service' true; " \
        "DEBIAN_FRONTEND=noninteractive dpkg --force-confold --configure -a")
      packages = packages_for(guest, guest.read("dpkg --print-architecture"))
      guest.read("rm -f #{Guest::HOME}/packages/*")
      packages.each { |path| guest.upload(path, "packages/#{File.basename(path)}") }
      unless name == FIRST || guest.member?
        guest.write("token", first.read("tapmesh join-token -q manager", "run: vagrant provision"))
      end
      guest.run("provision.sh", name, failure: "provisioning failed; fix the error above and run: vagrant up --provision")
    end

    private

    def first
      Guest.running(FIRST, @machine.env)
    end

    def refuse_second_cluster
      member = (NODES.keys - [FIRST]).find do |name|
        other = Guest.find(name, @machine.env)
        other && (!other.running? || other.member?)
      end
      return if member.nil?
      raise Failure, "#{FIRST} would create a second cluster beside that of #{member}; " \
        "to start again, run \"vagrant destroy -f\" and then \"vagrant up\""
    end

    def packages_for(guest, architecture)
      package = Checkout.newest_package(architecture)
      if ENV["TAPMESH_OFFLINE"] == "1"
        raise Failure, "TAPMESH_OFFLINE=1, and #{PACKAGES} has no tapmesh package for #{architecture}; " \
          "copy one there, or unset the variable" if package.nil?
        return [package] + Checkout.packages(architecture).reject { |path| File.basename(path).start_with?("tapmesh_") }
      end
      return [package] unless package.nil? || Checkout.changed_since?(package)
      started = Time.now
      build_on_host(guest, architecture) || build_on_first(architecture)
      package = Checkout.newest_package(architecture)
      # A file that was edited during the build must count as newer.
      File.utime(started, started, package)
      [package]
    end

    def build_on_host(guest, architecture)
      return false unless Checkout.can_build?(architecture)
      guest.info("Building the package on the host...")
      Vagrant::Util::Env.with_original_env { system([File.join(ROOT, "scripts", "package")] * 2, "deb") }
    end

    def build_on_first(architecture)
      builder = first
      builder.info("The host cannot build the package, so this machine builds it. That takes a few minutes.")
      builder.prepare unless @machine.name.to_s == FIRST
      builder.write("source.tar.gz", Checkout.archive(Checkout::SOURCE))
      builder.run("build.sh", failure: "the build failed; fix the error above and run: vagrant up --provision")
      package = File.join(PACKAGES, builder.read("ls #{Guest::HOME}/built")[/tapmesh_[\w.+~]+\.deb/])
      FileUtils.mkdir_p(PACKAGES)
      builder.download("built/#{File.basename(package)}", "#{package}.partial")
      # As in scripts/package, a development build replaces the previous one.
      FileUtils.rm_f(Checkout.packages(architecture).grep(%r{/tapmesh_[^/]*~dev\.[^/]*\z}))
      File.rename("#{package}.partial", package)
    end
  end

  # Runs smoke.sh on the first machine, which reaches the others with an SSH key of its own.
  class SmokeProvisioner < Vagrant.plugin("2", :provisioner)
    KEY = "#{Guest::HOME}/smoke-key".freeze

    def provision
      first = Guest.new(@machine)
      others = (NODES.keys - [FIRST]).map { |name| Guest.running(name, @machine.env) }
      first.prepare
      key = first.read("test -e #{KEY} || ssh-keygen -q -t ed25519 -N '' -f #{KEY}; cat #{KEY}.pub").shellescape
      others.each do |guest|
        file = "~#{guest.user.shellescape}/.ssh/authorized_keys"
        # The test resets a machine, which loses what is not on its disk.
        guest.read("grep -qxF #{key} #{file} || printf '\\n%s\\n' #{key} >>#{file}; sync")
      end
      first.run("smoke.sh", "--machine", first.user, failure: "the smoke test failed; see above")
    end
  end

  class Plugin < Vagrant.plugin("2")
    name "tapmesh"
    provisioner(:tapmesh_node) { NodeProvisioner }
    provisioner(:tapmesh_smoke) { SmokeProvisioner }
  end
end
