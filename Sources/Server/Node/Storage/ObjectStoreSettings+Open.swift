internal import FoundationEssentials
public import MartletNodeSettings
internal import MartletPKI
public import MartletRemote
internal import NIOSSL

extension ObjectStoreSettings {
    /// Reads the CA and credentials files, and does not contact the store.
    public func open() throws(CLIError) -> any ObjectStore {
        switch self {
        case .embedded(let path), .directory(let path):
            return DirectoryStore(root: path)
        case .bucket(let bucket):
            let environment = ProcessInfo.processInfo.environment
            var authorities: [NIOSSLCertificate]?
            let bundle = bucket.provider == .s3 ? environment["AWS_CA_BUNDLE"] : nil
            if let file = bucket.caFile ?? bundle, !file.isEmpty {
                let option = bucket.caFile == nil ? "AWS_CA_BUNDLE" : Setting.objectStoreCA.flag
                authorities = try PEMFile.certificates(at: file, option: option)
            }
            return try BucketStore(bucket, environment: environment, authorities: authorities)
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
