# Selects the box of a virtual machine without a box registry.
require "digest"
require "vagrant/util/downloader"
require_relative "failure"

module Tapmesh
  module Boxes
    ARM64 = RbConfig::CONFIG["host_cpu"].match?(/aarch64|arm64/)
    # The box that "vagrant/vmlab box" builds.
    OWN = "tapmesh/debian12".freeze
    # The first of these that is installed is used.
    KNOWN = [OWN, *%w[
      debian/bookworm64 bento/debian-12 cloud-image/debian-12 debian/trixie64 bento/debian-13
      bento/ubuntu-24.04 bento/ubuntu-22.04 ubuntu/jammy64
    ]].freeze
    # Canonical publishes no box of Ubuntu 24.04 or later.
    UBUNTU = "https://cloud-images.ubuntu.com/jammy/current/jammy-server-cloudimg-amd64-vagrant.box".freeze
    UBUNTU_RELEASE = "https://cloud-images.ubuntu.com/releases/22.04/release/ubuntu-22.04-server-cloudimg-amd64-vagrant.box".freeze
    FORMATS = { vmware_desktop: %i[vmware_desktop vmware_fusion vmware_workstation] }.freeze
    VARIABLES = %w[TAPMESH_BOX TAPMESH_BOX_URL TAPMESH_BOX_SHA256].freeze
    NAME, URL, SHA256 = VARIABLES.map { |name| ENV[name].strip unless ENV[name].to_s.strip.empty? }

    module_function

    # Vagrant calls this for every provider and command, so only `check` reports errors.
    def configure(vm, provider)
      name = NAME || (installed(provider) unless URL || SHA256)
      url = URL || (UBUNTU if provider == :virtualbox && !ARM64)
      return vm.box = name || OWN if name || url.nil?
      # Vagrant skips the download and the checksum if it has a box of this name.
      vm.box = "tapmesh/download-#{Digest::SHA256.hexdigest("#{url} #{SHA256&.downcase}")[0, 12]}"
      vm.box_url = url
      vm.box_download_checksum = SHA256 if SHA256
      vm.box_download_checksum_type = "sha256" if SHA256
    end

    def installed(provider)
      directory = Vagrant.user_data_path.join("boxes")
      return unless directory.directory?
      boxes = Vagrant::BoxCollection.new(directory)
      KNOWN.find { |name| boxes.find(name, FORMATS.fetch(provider, provider), ">= 0") }
    end

    # Runs before Vagrant creates the machine.
    def check(machine)
      url = machine.config.vm.box_url
      if NAME && (URL || SHA256)
        raise Failure, "TAPMESH_BOX selects an installed box, so TAPMESH_BOX_#{URL ? 'URL' : 'SHA256'} has no effect; unset one"
      elsif SHA256 && !SHA256.match?(/\A\h{64}\z/)
        raise Failure, "TAPMESH_BOX_SHA256=#{SHA256} is not a SHA-256 checksum; specify 64 hexadecimal digits"
      elsif SHA256 && url.nil?
        raise Failure, "TAPMESH_BOX_SHA256 is set, but #{machine.provider_name} has no box to download; set TAPMESH_BOX_URL"
      elsif URL && !URL.include?("://") && !File.file?(File.expand_path(URL)) && machine.box.nil?
        raise Failure, "TAPMESH_BOX_URL=#{URL} is neither a URL nor a file; for an installed box, set TAPMESH_BOX"
      end
      return if machine.box
      raise Failure, no_box(machine.provider_name) unless NAME || url
      machine.ui.warn("The box is not installed. If the download fails, set TAPMESH_BOX_URL to a .box file or its URL, " \
        "or run: vagrant up --provider=docker")
      fall_back(machine) if URL.nil? && Array(url) == [UBUNTU]
    end

    # Vagrant accepts a list of URLs, but fails if any one of them does.
    def fall_back(machine)
      return if available?(UBUNTU) || !available?(UBUNTU_RELEASE)
      machine.ui.warn("#{UBUNTU} is not available, so the box comes from #{UBUNTU_RELEASE}")
      machine.config.vm.box_url = [UBUNTU_RELEASE]
    end

    def available?(url)
      Vagrant::Util::Downloader.new(url, File::NULL, box_extra_download_options: %w[--max-time 30]).head
      true
    rescue Vagrant::Errors::DownloaderError
      false
    end

    def no_box(provider)
      build = <<~TEXT if provider == :libvirt && !ARM64
        Or build a box; this command ends by printing how to add it:

          sudo vagrant/vmlab box

      TEXT
      <<~TEXT
        No known box is installed for #{provider}, and there is none to download.
        With Docker, the nodes need no box:

          vagrant up --provider=docker

        #{build}To use your own Debian or Ubuntu box, set TAPMESH_BOX to its name in
        "vagrant box list", or TAPMESH_BOX_URL to a .box file or its URL.
      TEXT
    end
  end
end
