# fake-machines.rb PROJECT MACHINES NAME…: runs the project's node provisioner for each named machine. A machine is the
# directory MACHINES/NAME, which takes the place of /tapmesh, and exists for Vagrant if that directory does.
# With "up" before the names, it runs each machine's last trigger of "vagrant up NAME…" instead.
require "etc"
require "open3"
require "vagrant"

project, MACHINES, *names = ARGV
require File.join(project, "vagrant", "triggers")

FakeMachine = Struct.new(:name) do
  def communicate = self
  def env = self
  def ui = self
  def ready? = !File.exist?(local("/tapmesh/halted"))
  def provider_name = :fake
  def info(text) = puts(text)
  def ssh_info = { username: Etc.getpwuid.name }
  def detail(text) = puts("#{name}: #{text}")
  def active_machines = Dir.children(MACHINES).map { |child| [child.to_sym, :fake] }
  def machine(name, _provider) = FakeMachine.new(name)
  def upload(from, to) = FileUtils.cp(from, local(to))
  def download(from, to) = FileUtils.cp(local(from), to)

  def sudo(command, _options)
    stdout, stderr, status = Open3.capture3({ "MACHINE" => local("/tapmesh") }, "bash", "-c", local(command))
    # SSH delivers output in pieces that end anywhere.
    stdout.b.scan(/.{1,7}/m) { |piece| yield :stdout, piece }
    yield :stderr, stderr
    # As in Vagrant when the connection is reset.
    status.exitstatus || 0
  end

  def local(text) = text.gsub(%r{(?<![\w.])(?:/var/lib)?/tapmesh\b}, File.join(MACHINES, name.to_s))
end

begin
  if names.first == "up"
    targets = names & Tapmesh::NODES.keys
    (targets.empty? ? Tapmesh::NODES.keys : targets).each { |name| Tapmesh::Triggers.after_up(FakeMachine.new(name.to_sym)) }
  else
    names.each { |name| Tapmesh::NodeProvisioner.new(FakeMachine.new(name.to_sym), nil).provision }
  end
rescue Tapmesh::Failure => error
  abort error.message
end
