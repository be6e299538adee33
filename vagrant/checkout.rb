# Reads the checkout on the host. It may have CRLF line endings and no file modes, and the host may have only Vagrant.
require "rubygems/package"
require "stringio"
require "zlib"

module Tapmesh
  ROOT = File.expand_path("..", __dir__).dup.force_encoding("UTF-8")
  PACKAGES = File.join(ROOT, "dist", "packages")
  # Name => address.
  NODES = File.readlines(File.join(__dir__, "nodes")).grep(/^\s*[^#\s]/).to_h { |line| line.split.first(2) }
  FIRST = NODES.keys.first
  # Of the web UI that conveniences.sh starts on the first node.
  UI_PORT = 4781

  module Checkout
    # What `scripts/setup --build` and `scripts/package deb` read.
    SOURCE = %w[
      .npmrc CHANGELOG.md LICENSE README.md package.json package-lock.json tsconfig.json
      bin/* {docs,monitoring,packaging,scripts,src}/**/*
    ].freeze
    TESTS = /\.test(?:-kit)?\.\w+\z/.freeze

    module_function

    def files(patterns)
      Dir.glob(patterns, base: ROOT).grep_v(TESTS).select { |path| File.file?(File.join(ROOT, path)) }.sort
    end

    # A .tar.gz of the files as they are in a checkout on Linux.
    def archive(patterns)
      tar = StringIO.new("".b)
      Gem::Package::TarWriter.new(tar) do |writer|
        files(patterns).each do |path|
          content = File.binread(File.join(ROOT, path))
          content = content.gsub("\r\n", "\n") unless content.include?("\0")
          mode = content.start_with?("#!") ? 0o755 : 0o644
          writer.add_file_simple(path, mode, content.bytesize) { |file| file.write(content) }
        end
      end
      Zlib.gzip(tar.string)
    end

    def packages(architecture)
      Dir.glob("*_{#{architecture},all}.deb", base: PACKAGES).map { |name| File.join(PACKAGES, name) }
    end

    # nil if there is none.
    def newest_package(architecture)
      packages(architecture).select { |path| File.basename(path).start_with?("tapmesh_") }
        .max_by { |path| File.mtime(path) }
    end

    def changed_since?(package)
      built = File.mtime(package)
      # A file from the future, as an archive from another time zone has them, would cause a build for every machine.
      files(SOURCE).map { |path| File.mtime(File.join(ROOT, path)) }.any? { |time| time > built && time <= Time.now }
    end

    # Whether scripts/setup has prepared this host to build a complete package for the architecture.
    def can_build?(architecture)
      cpu = { "amd64" => "x64", "arm64" => "arm64" }[architecture]
      needed = ["node-linux-#{cpu}/bin/node", "esbuild", "cap/build/Release/cap.node", "raw-socket/build/Release/raw.node"]
      Vagrant::Util::Platform.linux? && !Vagrant::Util::Which.which("dpkg-deb").nil? &&
        needed.all? { |path| File.exist?(File.join(ROOT, "node_modules", path)) }
    end
  end
end
