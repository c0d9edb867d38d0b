internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

extension StreamsAdmin {
    /// The number that matches every resource type, pattern type, operation or permission in a filter.
    private static let wildcard: Int8 = 1

    /// Adds rules; one that exists already is left as it is.
    ///
    /// - Parameter bindings: The rules.
    /// - Throws: ``MartletError`` for the first rule that is rejected; the others may have been added.
    public func createACLs(_ bindings: [ACLBinding]) async throws {
        let creations = try bindings.map {
            try $0.validate()
            return CreateACLsRequest.Creation(
                resourceType: $0.resourceType.rawValue,
                resourceName: ByteSlice($0.resourceName),
                patternType: $0.patternType.rawValue,
                principal: $0.principal,
                host: $0.host,
                operation: $0.operation.rawValue,
                permissionType: $0.permission.rawValue
            )
        }
        try await client.perform("create_acls") {
            let response: CreateACLsResponse = try await core.call(
                CreateACLsRequest(creations: creations)
            )
            for result in response.results {
                try result.errorCode.check(result.errorMessage, about: "ACL")
            }
        }
    }

    /// Lists the rules that match all the given fields exactly.
    ///
    /// - Parameters:
    ///   - principal: The principal, such as `User:alice`, or nil for any.
    ///   - resourceType: The kind of resource, or nil for any.
    ///   - resourceName: The resource's name or prefix, or nil for any.
    /// - Returns: The rules, except those with a type or operation that this client does not know.
    /// - Throws: ``MartletError`` if the request fails.
    public func listACLs(
        principal: String? = nil,
        resourceType: ACLBinding.ResourceType? = nil,
        resourceName: String? = nil
    ) async throws -> [ACLBinding] {
        if let principal { try MartletError.validate(name: principal, of: "principal") }
        if let resourceName { try MartletError.validate(name: resourceName, of: "resource") }
        let request = DescribeACLsRequest(
            resourceType: resourceType?.rawValue ?? Self.wildcard,
            resourceName: resourceName.map { ByteSlice($0) },
            patternType: Self.wildcard,
            principal: principal,
            host: nil,
            operation: Self.wildcard,
            permissionType: Self.wildcard
        )
        return try await client.perform("list_acls") {
            let response: DescribeACLsResponse = try await core.call(request)
            try response.errorCode.check(response.errorMessage, about: "ACLs")
            return response.resources.flatMap { resource in
                resource.entries.compactMap { ACLBinding($0, on: resource) }
            }
        }
    }

    /// Removes rules; one that does not exist is ignored.
    ///
    /// - Parameter bindings: The rules, as ``listACLs(principal:resourceType:resourceName:)`` returns them.
    /// - Throws: ``MartletError`` for the first rule that cannot be removed; the others may have been.
    public func deleteACLs(_ bindings: [ACLBinding]) async throws {
        let filters = try bindings.map {
            try $0.validate()
            return DeleteACLsRequest.Filter(
                resourceType: $0.resourceType.rawValue,
                resourceName: ByteSlice($0.resourceName),
                patternType: $0.patternType.rawValue,
                principal: $0.principal,
                host: $0.host,
                operation: $0.operation.rawValue,
                permissionType: $0.permission.rawValue
            )
        }
        try await client.perform("delete_acls") {
            let response: DeleteACLsResponse = try await core.call(
                DeleteACLsRequest(filters: filters)
            )
            for result in response.results {
                try result.errorCode.check(result.errorMessage, about: "ACL")
                for match in result.matches {
                    try match.errorCode.check(match.errorMessage, about: "ACL")
                }
            }
        }
    }
}

extension ACLBinding {
    fileprivate init?(
        _ entry: DescribeACLsResponse.Entry,
        on resource: DescribeACLsResponse.Resource
    ) {
        guard let permission = Permission(rawValue: entry.permissionType),
            let operation = Operation(rawValue: entry.operation),
            let type = ResourceType(rawValue: resource.resourceType),
            let pattern = PatternType(rawValue: resource.patternType)
        else { return nil }
        self.init(
            permission,
            principal: entry.principal,
            operation: operation,
            resourceType: type,
            resourceName: resource.resourceName.text,
            patternType: pattern,
            host: entry.host
        )
    }

    fileprivate func validate() throws {
        try MartletError.validate(name: principal, of: "principal")
        try MartletError.validate(name: resourceName, of: "resource")
        try MartletError.validate(name: host, of: "host")
    }
}
