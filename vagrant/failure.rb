module Tapmesh
  # Vagrant prints it without a stack trace.
  class Failure < Vagrant::Errors::VagrantError
    attr_reader :error_message

    def initialize(message)
      @error_message = message
      super()
    end
  end
end
