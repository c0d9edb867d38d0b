import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletResilience
import MartletServices

struct ServiceCertificateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "certificate",
        abstract: "Write a service's short-lived certificate to files, for programs that lack SDS.",
        discussion: """
            The files are service.pem, service.key and trust-bundle.pem; existing ones are replaced.
              martlet service certificate orders --dir /run/orders --renew
            """
    )

    @Argument(help: "The service's name.")
    var service: String

    @Option(
        name: .customLong("dir"),
        help: ArgumentHelp("The directory of the files.", valueName: "directory"),
        completion: .directory
    )
    var directory: String

    @Flag(help: "Keep running, and replace the certificate after half of its lifetime.")
    var renew = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func validate() throws {
        if directory.isEmpty { throw ValidationError("--dir must not be empty.") }
    }

    func run() async throws {
        let request = ServiceRequest(
            "discovery.certificate",
            .post,
            ["services", service, "certificate"],
            effect: .idempotentWrite
        )
        try await http.withServices { client in
            // Only renewals are retried without end, so that a wrong endpoint is reported.
            var issued: ServiceCertificate = try await client.call(request)
            try store(issued)
            while renew {
                try await Task.sleep(for: .milliseconds(issued.renewAfterMs))
                issued = try await Retry.whileRetryable { try await client.call(request) }
                try store(issued)
            }
        }
    }

    private func store(_ issued: ServiceCertificate) throws {
        var files = CertificateFiles(directory: directory)
        files.add(bundle: issued.trustBundle, as: ServiceCertificate.trustBundleFile)
        files.add(key: issued.privateKey, as: ServiceCertificate.keyFile)
        files.add(bundle: issued.certificate, as: ServiceCertificate.certificateFile)
        try files.write(replacing: true, fix: "")
        output.show(
            .fields([
                .init(name: "spiffe_id", value: .text(issued.spiffeId)),
                .init(name: "directory", value: .text(directory)),
                .init(name: "expires_ms", value: .number(issued.expiresMs)),
            ]),
            message: "wrote the certificate of \(issued.spiffeId) to \(directory)"
        )
    }
}
