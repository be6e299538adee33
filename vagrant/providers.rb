# Selects the provider of a "vagrant up" without --provider, and says why an installed one is not used.
require_relative "failure"

module Tapmesh
  module Providers
    # In the order of the Vagrantfile, which is Vagrant's order of preference.
    PREFERRED = %i[virtualbox libvirt vmware_desktop parallels docker].freeze
    # Vagrant includes the providers for VirtualBox and Docker, even if the host lacks their programs.
    NOT_INSTALLED = [
      Vagrant::Errors::VirtualBoxNotDetected, Vagrant::Errors::VBoxManageNotFoundError, Vagrant::Errors::CommandUnavailable
    ].freeze

    module_function

    # By itself, Vagrant chooses for each new machine separately. On macOS and Windows, it also tries to install
    # VirtualBox although another provider is usable.
    def choose(environment)
      ENV["VAGRANT_DEFAULT_PROVIDER"] ||= (environment.active_machines.dig(0, 1) || first_usable(environment)).to_s
    end

    def first_usable(environment)
      provider = environment.default_provider
      skipped = faults(PREFERRED.take_while { |name| name != provider })
      environment.ui.warn("#{skipped}Vagrant uses the provider #{provider} instead.\n") unless skipped.empty?
      provider
    rescue Vagrant::Errors::NoDefaultProvider
      raise Failure, "#{faults(PREFERRED)}Vagrant found no usable provider; " \
        "start Docker, or install or repair a provider that vagrant/README.md lists"
    end

    # A paragraph for each of these providers that is installed but unusable.
    def faults(names)
      names.map do |name|
        provider, = Vagrant.plugin("2").manager.providers[name]
        provider&.usable?(true)
        ""
      rescue *NOT_INSTALLED
        ""
      rescue Vagrant::Errors::VagrantError => error
        "The provider #{name} is installed, but Vagrant cannot use it:\n\n#{error.message.strip.gsub(/^(?=.)/, '  ')}\n\n"
      end.join
    end

    class Plugin < Vagrant.plugin("2")
      name "tapmesh provider"
      action_hook(:tapmesh_provider, :environment_load) do |hook|
        next unless ARGV.grep_v(/\A-/).first == "up" && ARGV.none?(/\A(--provider|--help|-h)/)
        hook.append(->(env) { Providers.choose(env[:env]) })
      end
    end
  end
end
