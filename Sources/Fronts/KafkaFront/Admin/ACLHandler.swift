internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Serves DescribeAcls, CreateAcls and DeleteAcls (KIP-140) for the caller's tenant, on the home shard.
struct ACLHandler: RequestHandler {
    unowned let context: HandlerContext

    func describeACLs(_ request: DescribeACLsRequest, _ call: Call) {
        let wanted = DeleteACLsRequest.Filter(
            resourceType: request.resourceType,
            resourceName: request.resourceName,
            patternType: request.patternType,
            principal: request.principal,
            host: request.host,
            operation: request.operation,
            permissionType: request.permissionType
        )
        var response = DescribeACLsResponse(errorMessage: nil)
        do throws(AdminError) {
            // The tenant's ACLs are sorted by resource.
            for acl in call.scope.tenant.acls.filter(try ACLFilter(wanted).matches) {
                response.append(DeleteACLsResponse.Match(acl))
            }
        } catch {
            (response.errorCode, response.errorMessage) = (error.code, error.message)
        }
        reply(response, to: call)
    }

    /// The valid ACLs of a request are added together, or not at all.
    func createACLs(_ request: CreateACLsRequest, _ call: Call) {
        let parsed = request.creations.map { creation in
            Result { () throws(AdminError) in try ACLBinding(creation) }
        }
        let acls = parsed.compactMap { try? $0.get() }
        MetadataProposer(context: context, call: call).perform(CreateACLs(acls)) { outcome in
            var errors = ((try? outcome.get()) ?? [])[...]
            let results = parsed.map { acl in
                let error = acl.error ?? outcome.error ?? errors.popFirst()??.kafka
                return CreateACLsResponse.Outcome(
                    errorCode: error?.code ?? .none,
                    errorMessage: error?.message
                )
            }
            reply(CreateACLsResponse(results: results), to: call)
        }
    }

    func deleteACLs(_ request: DeleteACLsRequest, _ call: Call) {
        let parsed = request.filters.map { filter in
            Result { () throws(AdminError) in try ACLFilter(filter) }
        }
        let filters = parsed.compactMap { try? $0.get() }
        MetadataProposer(context: context, call: call).perform(DeleteACLs(filters)) { outcome in
            var deleted = ((try? outcome.get()) ?? [])[...]
            let results = parsed.map { filter in
                if let error = filter.error ?? outcome.error {
                    return DeleteACLsResponse.Outcome(
                        errorCode: error.code,
                        errorMessage: error.message
                    )
                }
                let matches = (deleted.popFirst() ?? []).map { DeleteACLsResponse.Match($0) }
                return DeleteACLsResponse.Outcome(errorMessage: nil, matches: matches)
            }
            reply(DeleteACLsResponse(results: results), to: call)
        }
    }
}

/// Kafka's codes that `ACLOperation` and the other enums do not cover.
private enum ACLCode {
    static let any: Int8 = 1
    static let deny: Int8 = 2
    static let allow: Int8 = 3

    static func parse<Value: RawRepresentable<UInt8>>(
        _ code: Int8,
        _ field: String
    ) throws(AdminError) -> Value {
        guard let value = UInt8(exactly: code).flatMap({ Value(rawValue: $0) }) else {
            throw AdminError(.invalidRequest, "invalid \(field) \(code)")
        }
        return value
    }

    static func resourceType(_ code: Int8) throws(AdminError) -> ACLResourceType {
        let type: ACLResourceType = try parse(code, "resource type")
        guard type.isKafka else {
            throw AdminError(.invalidRequest, "invalid resource type \(code)")
        }
        return type
    }

    static func isAllowed(_ code: Int8) throws(AdminError) -> Bool {
        guard code == allow || code == deny else {
            throw AdminError(.invalidRequest, "invalid permission type \(code)")
        }
        return code == allow
    }
}

extension ACLBinding {
    fileprivate init(_ creation: CreateACLsRequest.Creation) throws(AdminError) {
        self.init(
            try ACLCode.resourceType(creation.resourceType),
            creation.resourceName,
            pattern: try ACLCode.parse(creation.patternType, "pattern type"),
            principal: creation.principal,
            host: creation.host,
            operation: try ACLCode.parse(creation.operation, "operation"),
            isAllowed: try ACLCode.isAllowed(creation.permissionType)
        )
    }
}

extension ACLFilter {
    fileprivate init(_ filter: DeleteACLsRequest.Filter) throws(AdminError) {
        self.init(
            pattern: try ACLCode.parse(filter.patternType, "pattern type"),
            name: filter.resourceName,
            principal: filter.principal,
            host: filter.host,
            includesKeyspaces: false
        )
        let lengths = [name?.count, principal?.utf8.count, host?.utf8.count]
        guard lengths.allSatisfy({ $0 ?? 0 <= ControllerLimits.aclFieldBytesMax }) else {
            throw AdminError(
                .invalidRequest,
                "a filter's fields can have at most \(ControllerLimits.aclFieldBytesMax) bytes"
            )
        }
        if filter.resourceType != ACLCode.any {
            type = try ACLCode.resourceType(filter.resourceType)
        }
        if filter.operation != ACLCode.any {
            operation = try ACLCode.parse(filter.operation, "operation") as ACLOperation
        }
        if filter.permissionType != ACLCode.any {
            isAllowed = try ACLCode.isAllowed(filter.permissionType)
        }
    }
}

extension DeleteACLsResponse.Match {
    fileprivate init(_ acl: ACLBinding) {
        self.init(
            errorMessage: nil,
            resourceType: Int8(acl.type.rawValue),
            resourceName: acl.name,
            patternType: Int8(acl.pattern.rawValue),
            principal: acl.principal,
            host: acl.host,
            operation: Int8(acl.operation.rawValue),
            permissionType: acl.isAllowed ? ACLCode.allow : ACLCode.deny
        )
    }
}

extension DescribeACLsResponse {
    /// Appends an ACL, to the last resource if that is its own.
    fileprivate mutating func append(_ acl: DeleteACLsResponse.Match) {
        let key = (acl.resourceType, acl.resourceName, acl.patternType)
        if resources.last.map({ ($0.resourceType, $0.resourceName, $0.patternType) != key }) ?? true
        {
            resources.append(Resource(resourceType: key.0, resourceName: key.1, patternType: key.2))
        }
        resources[resources.count - 1].entries.append(
            Entry(
                principal: acl.principal,
                host: acl.host,
                operation: acl.operation,
                permissionType: acl.permissionType
            )
        )
    }
}
