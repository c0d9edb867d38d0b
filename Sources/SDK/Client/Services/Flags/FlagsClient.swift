internal import MartletResilience
@_exported public import MartletServiceModel

extension ServicesClient {
    /// The feature flags of the caller's tenant.
    public var flags: FlagsClient { FlagsClient(client: self) }
}

/// Follows and manages flag sets.
public struct FlagsClient: Sendable {
    /// The outcome of a change of a flag set.
    public struct Change: Sendable, Equatable {
        /// The version that the set has now, or would have after a dry run.
        public let version: FlagSetVersion

        /// False if the set already had this definition, so that no version was added.
        public let isChanged: Bool
    }

    /// The condition and the comment of a change.
    public struct ChangeOptions: Sendable, Equatable {
        /// The version that the set must have, or 0 if it must not exist; nil for any.
        public var ifVersion: Int64?

        /// The reason for the change, which the history keeps.
        public var comment: String?

        /// Whether only to report what would change.
        public var isDryRun: Bool

        /// Creates options.
        ///
        /// - Parameters:
        ///   - ifVersion: The version that the set must have, or 0 if it must not exist. Otherwise the
        ///     change fails with ``MartletError/Code/conflict``.
        ///   - comment: The reason for the change.
        ///   - isDryRun: Whether only to report what would change.
        public init(ifVersion: Int64? = nil, comment: String? = nil, isDryRun: Bool = false) {
            self.ifVersion = ifVersion
            self.comment = comment
            self.isDryRun = isDryRun
        }
    }

    let client: ServicesClient

    /// Runs `body` with a subscription that has loaded a flag set and follows its changes.
    ///
    /// - Parameters:
    ///   - name: The flag set, which need not exist yet.
    ///   - fallback: The flags to start with if the cluster cannot be reached.
    ///   - body: Evaluates flags.
    /// - Returns: The result of `body`.
    /// - Throws: ``MartletError`` if access is denied, or the set cannot be loaded and there is no
    ///   fallback; and the errors of `body`.
    public func withSubscription<Result: Sendable>(
        to name: String = "default",
        fallback: FlagDefinition? = nil,
        _ body: @escaping @Sendable (FlagSubscription) async throws -> Result
    ) async throws -> Result {
        let subscription = FlagSubscription(to: name, client: client, fallback: fallback)
        do {
            try await subscription.load()
        } catch {
            guard fallback != nil, (error as? MartletError)?.isRetryable == true else {
                throw error
            }
        }
        return try await supervise(by: [{ try await subscription.follow() }]) {
            try await body(subscription)
        }
    }

    /// Lists the flag sets that the caller may see.
    ///
    /// - Returns: The current version of each, sorted by name.
    /// - Throws: ``MartletError``.
    public func list() async throws -> [FlagSetVersion] {
        // One page holds more sets than a tenant can have.
        try await versions(
            ServiceRequest("flags.list", .get, ["flag-sets"], query: ["limit": "500"])
        )
    }

    /// Reads a flag set.
    ///
    /// - Parameters:
    ///   - name: The flag set.
    ///   - version: A version from its history, or nil for the current one.
    /// - Returns: The version and its definition.
    /// - Throws: ``MartletError``, with ``MartletError/Code/notFound`` if there is no such set or version.
    public func get(_ name: String, version: Int64? = nil) async throws -> FlagSet {
        let request = ServiceRequest(
            "flags.get",
            .get,
            try Self.path(name),
            query: ["version": version.map { "\($0)" }]
        )
        return try await client.send(request).flagValue { try FlagSet(json: $0) }
    }

    /// Lists the versions that the cluster has kept of a flag set.
    ///
    /// - Parameter name: The flag set.
    /// - Returns: The versions, newest first.
    /// - Throws: ``MartletError``.
    public func history(of name: String) async throws -> [FlagSetVersion] {
        try await versions(ServiceRequest("flags.history", .get, Self.path(name) + ["history"]))
    }

    /// Creates a flag set, or replaces all its flags.
    ///
    /// - Parameters:
    ///   - definition: The flags.
    ///   - name: The flag set.
    ///   - options: The condition and the comment.
    /// - Returns: The resulting version.
    /// - Throws: ``MartletError``.
    @discardableResult
    public func apply(
        _ definition: FlagDefinition,
        to name: String,
        options: ChangeOptions = ChangeOptions()
    ) async throws -> Change {
        try await change("flags.apply", .put, Self.path(name), definition.document, options)
    }

    /// Enables or disables one flag; applications use their own default for a disabled flag.
    ///
    /// - Parameters:
    ///   - isEnabled: The new state.
    ///   - key: The flag.
    ///   - name: The flag set.
    ///   - options: The condition and the comment.
    /// - Returns: The resulting version.
    /// - Throws: ``MartletError``.
    @discardableResult
    public func setEnabled(
        _ isEnabled: Bool,
        flag key: String,
        in name: String,
        options: ChangeOptions = ChangeOptions()
    ) async throws -> Change {
        guard !key.isEmpty else { throw MartletError(.invalidArgument, "the flag's key is empty") }
        let path = try Self.path(name) + ["flags", key]
        return try await change(
            "flags.set_enabled",
            .patch,
            path,
            ["enabled": .bool(isEnabled)],
            options
        )
    }

    /// Adds a version with the definition of an earlier one.
    ///
    /// - Parameters:
    ///   - name: The flag set.
    ///   - version: The version to return to.
    ///   - options: The condition and the comment.
    /// - Returns: The resulting version.
    /// - Throws: ``MartletError``.
    @discardableResult
    public func rollBack(
        _ name: String,
        to version: Int64,
        options: ChangeOptions = ChangeOptions()
    ) async throws -> Change {
        try await change(
            "flags.roll_back",
            .post,
            Self.path(name) + ["rollback"],
            ["version": .integer(version)],
            options
        )
    }

    /// Deletes a flag set and its history.
    ///
    /// - Parameters:
    ///   - name: The flag set.
    ///   - ifVersion: The version that it must have, or nil for any.
    /// - Throws: ``MartletError``.
    public func delete(_ name: String, ifVersion: Int64? = nil) async throws {
        try await client.send(deletion(of: name, ifVersion: ifVersion))
    }

    package func deletion(of name: String, ifVersion: Int64?) throws -> ServiceRequest {
        let query = ["if_version": ifVersion.map { "\($0)" }]
        return ServiceRequest("flags.delete", .delete, try Self.path(name), query: query)
    }

    static func path(_ name: String) throws -> [String] {
        if let problem = FlagSet.problem(withName: name) {
            throw MartletError(.invalidArgument, problem)
        }
        return ["flag-sets", name]
    }

    private func versions(_ request: ServiceRequest) async throws -> [FlagSetVersion] {
        try await client.send(request).flagValue { page in
            try (page["items"]?.array ?? []).map { try FlagSetVersion(json: $0) }
        }
    }

    private func change(
        _ operation: String,
        _ method: ServiceRequest.Method,
        _ path: [String],
        _ body: FlagValue,
        _ options: ChangeOptions
    ) async throws -> Change {
        let query: [String: String?] = [
            "if_version": options.ifVersion.map { "\($0)" }, "comment": options.comment,
            "dry_run": options.isDryRun ? "true" : nil,
        ]
        var request = ServiceRequest(
            operation,
            method,
            path,
            query: query,
            effect: options.isDryRun ? .read : .write
        )
        request.body = body.json()
        return try await client.send(request).flagValue {
            Change(version: try FlagSetVersion(json: $0), isChanged: $0["changed"] == .bool(true))
        }
    }
}

extension ServiceResponse {
    /// Parses a response that may have a definition inside two other objects.
    func flagValue<Value>(_ read: (FlagValue) throws -> Value) throws -> Value {
        do {
            return try read(FlagValue(parsing: body, depthMax: FlagLimits.depthMax + 2))
        } catch {
            throw MartletError(
                .invalidResponse,
                "cannot read the node's flag set: \(error)",
                cause: error
            )
        }
    }
}
