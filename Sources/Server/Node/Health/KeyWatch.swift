internal import MartletFormats
internal import MartletMonitoring
internal import MartletNodeSettings

/// Checks that the wrapping key is available, which a running node would not notice before its next start.
struct KeyWatch: Sendable {
    private static let fileInterval = Duration.seconds(5)
    private static let vaultInterval = Duration.seconds(30)

    let node: NodeConfiguration

    /// Returns when its task is cancelled, or at once if there is nothing to check.
    func run(reportingTo board: ConditionBoard) async {
        guard let source = node.wrappingKey else { return }
        let interval = if case .file = source { Self.fileInterval } else { Self.vaultInterval }
        while (try? await Task.sleep(for: interval)) != nil {
            do throws(CLIError) {
                try await check(source)
                board.set(.wrappingKey, to: [])
            } catch {
                let finding = "it could not restart: \(error.failure): \(error.cause)"
                board.set(
                    .wrappingKey,
                    to: [Condition(.keyService, .warning, finding, fix: error.fix)]
                )
            }
        }
    }

    /// A pipe can be read only once, and a login to Vault could spend a credential's limited uses.
    private func check(_ source: WrappingKeySource) async throws(CLIError) {
        switch source {
        case .file(let path):
            if try !TextFile.isSpecial(path) { _ = try await UnlockedKeys.forNode(node) }
        case .vault(let settings):
            if case .token(let file?) = settings.auth, try TextFile.isSpecial(file) { return }
            if let file = settings.caFile, try TextFile.isSpecial(file) { return }
            try await VaultClient(settings).requireUnsealed()
        }
    }
}
