import MartletModel
import MartletServiceModel

@testable import MartletServices

extension KeyValue {
    init(_ key: String, _ json: String, at revision: Int64, lease: Int64 = 0) {
        self.init()
        self.key = ByteSlice(key)
        self.value = ByteSlice(json)
        self.lease = lease
        (createRevision, modRevision) = (revision, revision)
    }

    init(_ instance: ServiceInstance, of service: String = "web", at revision: Int64) throws {
        let json = try CatalogJSON.encode(InstanceRecord.Value(instance: instance)).text
        self.init("instances/\(service)/\(instance.id)", json, at: revision, lease: revision)
    }
}

extension Catalog {
    init(_ entries: [KeyValue]) {
        self.init()
        for entry in entries { put(entry) }
    }
}
