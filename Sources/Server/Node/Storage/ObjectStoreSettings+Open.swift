internal import FoundationEssentials
public import MartletNodeSettings
public import MartletObjectStorage
internal import MartletS3Storage
internal import MartletSockets
internal import NIOSSL

extension ObjectStoreSettings {
    /// Reads the CA and credentials files, and does not contact the store.
    public func open() throws(CLIError) -> any ObjectStore {
        switch self {
        case .embedded(let path), .directory(let path):
            return DirectoryStore(root: path)
        case .s3(let bucket):
            let environment = ProcessInfo.processInfo.environment
            var trustRoots: NIOSSLTrustRoots?
            if let file = bucket.caFile ?? environment["AWS_CA_BUNDLE"], !file.isEmpty {
                let option = bucket.caFile == nil ? "AWS_CA_BUNDLE" : Setting.objectStoreCA.flag
                let authorities = try PEMFile.certificates(at: file, option: option)
                trustRoots = (try? TLSPolicy.trustRoots(authorities)) ?? .certificates(authorities)
            }
            return try S3Store(bucket, environment: environment, trustRoots: trustRoots)
        }
    }
}

extension NodeConfiguration {
    func openObjectStore() throws(CLIError) -> any ObjectStore { try objectStore.open() }
}

extension CLIError {
    public init(_ error: ObjectStoreError, failure: String = "the object store failed") {
        let fix = error.fix ?? "check the store: martlet object-store check"
        self.init(failure: failure, cause: error.message, fix: fix)
    }
}
