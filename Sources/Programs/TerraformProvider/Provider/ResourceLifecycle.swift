internal import MartletResilience

import MartletAdminClient
import MartletModel
import MartletResources

/// The steps of Terraform's resource lifecycle, which are the same for every type.
struct ResourceLifecycle: Sendable {
    /// How often a creation or an update is tried while its outcome is unknown.
    private static let attemptsMax = 4

    let type: any ResourceType

    /// Nil if the provider's configuration is not known yet.
    let client: AdminClient?

    func validate(_ request: ValidateRequest) throws -> DiagnosticsResponse {
        let config = try Object(request.config) ?? [:]
        do throws(Problem) {
            try validate(config)
            let secret = type.attributes.first { $0.isWriteOnly && config[$0.name] != .null }
            if let secret, request.clientCapabilities?.allowsWriteOnly != true {
                throw Problem(
                    "Write-only attributes are not supported",
                    "\(secret.name) is kept out of the state, which needs OpenTofu or Terraform 1.11.",
                    attribute: secret.name
                )
            }
            return DiagnosticsResponse()
        } catch {
            return DiagnosticsResponse(diagnostics: [error.asError])
        }
    }

    func upgrade(_ request: UpgradeRequest) throws -> StateResponse {
        guard request.version <= Schema.stateVersion else {
            let problem = Problem("The state is too new", "Upgrade the Martlet provider.")
            return StateResponse(diagnostics: [problem.asError])
        }
        let json = try JSONValue(parsing: request.rawState?.json.array ?? [])
        return StateResponse(
            state: encode(Object(try Value(json: json)))
        )
    }

    /// Returns only the identity and the defaults; Terraform then reads the resource.
    func importState(_ request: ImportRequest) -> ImportResponse {
        guard var state = type.identity(fromID: request.id),
            !state.attributes.contains(where: { $0.key != "prefix" && $0.value == .string("") })
        else {
            let problem = Problem("Invalid import ID", "Expected \(type.idFormat).")
            return ImportResponse(diagnostics: [problem.asError])
        }
        for attribute in type.attributes where state[attribute.name] == .null {
            state[attribute.name] = attribute.defaultValue
        }
        return ImportResponse(importedResources: [
            ImportedResource(typeName: type.typeName, state: encode(state))
        ])
    }

    func read(_ request: ReadRequest) async throws -> StateResponse {
        guard let state = try Object(request.currentState) else {
            return StateResponse(state: encode(nil))
        }
        do {
            let client = try knownClient()
            return StateResponse(state: encode(try await read(located(state, client), client)))
        } catch {
            let problem = Problem("Cannot read \(subject(state))", because: error)
            // A suspended tenant must not fail the plan that would resume it.
            var isSuspended = false
            if (error as? AdminError)?.code == .conflict, state["id"] != .null {
                isSuspended = (try? await client?.visibleTenant(state.tenant))?.suspended == true
            }
            return StateResponse(
                state: encode(state),
                diagnostics: [isSuspended ? problem.asWarning : problem.asError]
            )
        }
    }

    func plan(_ request: PlanRequest) async throws -> PlanResponse {
        let prior = try Object(request.priorState)
        let config = try Object(request.config)
        do {
            guard let config else {
                try requireConsent(toDelete: prior)
                return PlanResponse(
                    plannedState: encode(nil),
                    diagnostics: await deletionWarnings(prior)
                )
            }
            try validate(config)
            var change = ResourceChange(prior: prior, config: config, planned: merge(config, prior))
            let replacing = try replacingAttributes(of: change)
            if !replacing.isEmpty {
                try requireConsent(toDelete: prior)
                change = ResourceChange(prior: nil, config: config, planned: merge(config, nil))
            }
            try await type.review(&change, client)
            addOmissions(to: &change)
            try requireConsent(to: change.losses, in: change.planned, "set accept = ")
            var response = PlanResponse(
                plannedState: encode(change.planned),
                requiresReplace: replacing.map { AttributePath($0) }
            )
            if let prior, let name = replacing.first, type.holdsData {
                let warning = Problem(
                    "Replacing \(subject(prior)) deletes its data",
                    "It cannot be renamed or moved to another tenant, so an empty one replaces it.",
                    attribute: name
                )
                response.diagnostics = [warning.asWarning]
            }
            if let prior, !change.losses.isEmpty {
                let summary = "Updating \(subject(prior)) can discard data or rules"
                response.diagnostics = [
                    Problem(summary, change.losses.sentences.joined(separator: "\n")).asWarning
                ]
            }
            if !replacing.isEmpty { response.diagnostics += await deletionWarnings(prior) }
            return response
        } catch {
            let problem = Problem("Cannot plan \(subject(prior ?? config ?? [:]))", because: error)
            return PlanResponse(diagnostics: [problem.asError])
        }
    }

    func apply(_ request: ApplyChangeRequest) async throws -> ApplyChangeResponse {
        let (prior, planned) = try (Object(request.priorState), Object(request.plannedState))
        let config = try Object(request.config) ?? [:]
        do {
            let client = try knownClient()
            var (state, warning): (Object?, Problem?)
            if let planned {
                let change = ResourceChange(
                    prior: prior,
                    config: config,
                    planned: try await located(planned, client)
                )
                if let prior {
                    state = try await update(change, from: prior, client)
                } else {
                    (state, warning) = try await create(change, client)
                }
            } else if let prior {
                warning = try await type.delete(prior, client)
            }
            return ApplyChangeResponse(
                newState: encode(state),
                diagnostics: warning.map { [$0.asWarning] } ?? []
            )
        } catch {
            let verb = planned == nil ? "delete" : prior == nil ? "create" : "update"
            let summary = "Cannot \(verb) \(subject(prior ?? planned ?? [:]))"
            return ApplyChangeResponse(
                newState: encode(prior),
                diagnostics: [Problem(summary, because: error).asError]
            )
        }
    }
}

// Planning.
extension ResourceLifecycle {
    private func validate(_ config: Object) throws(Problem) {
        for attribute in type.attributes { try attribute.validate(config[attribute.name]) }
        try Problem.check("tenant") { try TenantResource(name: config.tenant).validate() }
        try type.validate(config)
    }

    private func addOmissions(to change: inout ResourceChange) {
        guard let prior = change.prior else { return }
        for attribute in type.attributes {
            let name = attribute.name
            guard let risk = attribute.risk, change.config[name] == .null,
                prior[name] != .null, prior[name] != change.planned[name]
            else { continue }
            let text = "the configuration has no \(name), so that restriction ends"
            change.losses.add(.loss, risk, text, fix: "set \(name)")
        }
    }

    /// A deletion has no configuration, so its consent must be in the state.
    private func requireConsent(toDelete prior: Object?) throws {
        guard let prior else { return }
        let plan = LossPlan("delete", risks: try type.deletionRisks(prior))
        try requireConsent(to: plan, in: prior, "first apply it with accept = ")
    }

    private func requireConsent(
        to plan: LossPlan,
        in object: Object,
        _ advice: String
    ) throws(Problem) {
        var plan = plan
        plan.accept(object["accept"].strings)
        guard !plan.unaccepted.isEmpty else { return }
        throw Problem(
            "Refusing to \(plan.action) \(subject(object))",
            plan.unaccepted.map { "\($0.description)\n" }.joined()
                + "To proceed anyway, \(advice)\(plan.namesToAccept); otherwise \(plan.refusalFix)."
        )
    }

    /// The cluster's plan for deleting a resource.
    ///
    /// A failure is only a warning, because earlier steps of the same apply may remove its cause.
    private func deletionWarnings(_ prior: Object?) async -> [Diagnostic] {
        guard let prior, let target = type.deletionTarget(prior) else { return [] }
        do {
            guard let plan = try await knownClient().plan(deleting: target) else { return [] }
            let lines = plan.sentences
            let summary = "This plan deletes \(subject(prior))"
            return lines.isEmpty ? [] : [Problem(summary, lines.joined(separator: "\n")).asWarning]
        } catch {
            return [
                Problem("Cannot tell what deleting \(subject(prior)) discards", because: error)
                    .asWarning
            ]
        }
    }

    /// Gives each attribute that the configuration omits its value.
    private func merge(_ config: Object, _ prior: Object?) -> Object {
        var planned = config
        for attribute in type.attributes where config[attribute.name] == .null {
            switch attribute.presence {
            case .required, .optional: break
            case .defaulted: planned[attribute.name] = attribute.defaultValue
            case .unmanaged, .computed: planned[attribute.name] = prior?[attribute.name] ?? .unknown
            }
        }
        return identified(planned)
    }

    private func replacingAttributes(of change: ResourceChange) throws(Problem) -> [String] {
        guard let prior = change.prior else { return [] }
        let names =
            type.attributes.filter(\.isIdentity).map(\.name)
            .filter { change.planned[$0] != prior[$0] }
        // Terraform would delete the data even if the value turned out to be the same.
        if type.holdsData,
            let name = names.first(where: { change.planned[$0] == .unknown })
        {
            throw Problem(
                "The \(name) of \(subject(prior)) is not known yet",
                "The plan would have to replace it, which deletes its data. Apply what \(name) "
                    + "depends on first, with -target.",
                attribute: name
            )
        }
        return names
    }
}

// Changing the cluster.
extension ResourceLifecycle {
    private func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        try await type.read(state, client).map(state.merging)
    }

    private func create(
        _ change: ResourceChange,
        _ client: AdminClient
    ) async throws -> (Object, warning: Problem?) {
        let planned = change.planned
        let isNew = !type.isPermanent(planned)
        if isNew, try await read(planned, client) != nil {
            throw type.alreadyExists(planned["id"].string ?? "")
        }
        try await repeating { isRepetition in
            // It did not exist before, so an attempt whose response was lost has created it.
            if isNew, isRepetition, try await read(planned, client) != nil { return }
            try await type.create(change, client)
        }
        // An error would taint the resource, and the next apply would replace it.
        var (created, warning): (Object?, Problem?)
        do {
            created = try await read(planned, client)
        } catch {
            warning = Problem("Cannot read \(subject(planned)) after creating it", because: error)
        }
        return (filling(planned, from: created ?? [:]), warning)
    }

    private func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        var computed: Object = [:]
        try await repeating { _ in computed = try await type.update(change, from: prior, client) }
        return filling(change.planned, from: computed)
    }

    private func repeating(_ body: (_ isRepetition: Bool) async throws -> Void) async throws {
        var isRepetition = false
        try await Retry.run(attempts: Self.attemptsMax, backoff: .constant(.seconds(1))) {
            (error: any Error) in
            isRepetition = true
            return (error as? AdminError)?.isOutcomeUnknown == true
        } _: {
            try await body(isRepetition)
        }
    }

    /// Terraform requires every known value of a plan to be in the new state as it was.
    private func filling(_ planned: Object, from actual: Object) -> Object {
        var state = planned
        for (name, value) in planned.attributes where value == .unknown {
            state[name] = actual[name].isKnown ? actual[name] : .null
        }
        return state
    }
}

// Identity and encoding.
extension ResourceLifecycle {
    private func knownClient() throws(Problem) -> AdminClient {
        guard let client else {
            throw Problem(
                "The provider's configuration is not known yet",
                "Existing resources cannot be read before it is. Apply what it depends on first, "
                    + "with -target."
            )
        }
        return client
    }

    /// Replaces an omitted tenant by the caller's own.
    private func located(_ object: Object, _ client: AdminClient) async throws -> Object {
        var object = object
        if object.tenant == nil, type.attributes.contains(where: { $0.name == "tenant" }) {
            object["tenant"] = .string(try await client.session().tenant)
        }
        return identified(object)
    }

    private func identified(_ object: Object) -> Object {
        let parts = Value.list(type.id(of: object))
        return object.merging(["id": parts.isKnown ? .string(parts.strings.joined()) : .unknown])
    }

    private func subject(_ object: Object) -> String {
        (object["id"].string ?? object["name"].string).map { "\(type.noun) \($0)" }
            ?? "the \(type.noun)"
    }

    /// Has exactly the schema's attributes, with null for those that are write-only.
    private func encode(_ object: Object?) -> DynamicValue {
        guard let object else { return DynamicValue(msgpack: Value.null.messagePack) }
        let entries = type.schema.map { ($0.name, $0.isWriteOnly ? .null : object[$0.name]) }
        return DynamicValue(
            msgpack: Value.map(Dictionary(uniqueKeysWithValues: entries)).messagePack
        )
    }
}

extension Object {
    /// Nil for a resource that does not exist.
    init?(_ value: DynamicValue?) throws(DecodeError) {
        guard let bytes = value?.msgpack, !bytes.isEmpty,
            let object = Object(try Value(messagePack: bytes))
        else { return nil }
        self = object
    }
}
