# The Vagrantfile of a test's VAGRANT_HOME. It replaces the hypervisors with one that gets the box and prints its origin.
class FakeProvider < Vagrant.plugin("2", :provider)
  def initialize(machine) = @machine = machine
  def state = Vagrant::MachineState.new(@machine.id ? :stopped : :not_created, "", "")

  def action(_name)
    url = @machine.config.vm.box_url&.first
    Vagrant::Action::Builder.new.tap do |steps|
      # Only the test's own server is contacted.
      steps.use Vagrant::Action::Builtin::HandleBox if url&.start_with?("http://127.0.0.1:") || ENV["DOWNLOAD_UBUNTU"]
      steps.use ->(_) { puts "memory #{memory}" if memory }
      steps.use ->(_) { puts @machine.box ? "installed #{@machine.box.name}" : "would download #{url}" }
    end
  end

  def memory = @machine.provider_name == :virtualbox && @machine.provider_config.customizations.flatten.join(" ")[/--memory \K\d+/]
end

# The test's server takes the place of Ubuntu's.
require "vagrant/util/downloader"
Vagrant::Util::Downloader.prepend(Module.new do
  def initialize(source, *rest) = super(source.sub("https://cloud-images.ubuntu.com", ENV["UBUNTU_SERVER"]), *rest)
end)

class FakeProviders < Vagrant.plugin("2")
  name "fake providers"
  %i[virtualbox libvirt parallels].each { |name| provider(name) { FakeProvider } }
end
