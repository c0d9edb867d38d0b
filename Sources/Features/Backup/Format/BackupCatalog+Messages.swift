internal import FoundationEssentials
public import MartletModel

extension BackupCatalog.ACL {
    public init(_ acl: TenantACL) {
        self.init(
            type: acl.resourceType,
            name: acl.resourceName,
            isPrefix: acl.isPrefix,
            user: acl.user,
            host: acl.host,
            operation: acl.operation,
            isDeny: acl.isDeny
        )
    }

    public var message: TenantACL {
        TenantACL(
            resourceType: type,
            resourceName: name,
            isPrefix: isPrefix,
            user: user,
            host: host,
            operation: operation,
            isDeny: isDeny
        )
    }
}

extension BackupCatalog.Credential {
    public init(_ credential: UserCredential) {
        self.init(
            mechanism: credential.mechanism,
            iterations: credential.iterations,
            salt: Data(credential.salt.array),
            storedKey: Data(credential.storedKey.array),
            serverKey: Data(credential.serverKey.array)
        )
    }

    public var message: UserCredential {
        UserCredential(
            mechanism: mechanism,
            iterations: iterations,
            salt: ByteSlice([UInt8](salt)),
            storedKey: ByteSlice([UInt8](storedKey)),
            serverKey: ByteSlice([UInt8](serverKey))
        )
    }
}
