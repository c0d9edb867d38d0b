/// The result builder that lists the policies of a ``Resilience`` pipeline.
@resultBuilder
public enum PolicyBuilder {
    /// Adds a policy, or the policies of a nested pipeline.
    public static func buildExpression(_ policy: any ResiliencePolicy) -> [any ResiliencePolicy] {
        (policy as? Resilience)?.policies ?? [policy]
    }

    /// Joins the statements of a block.
    public static func buildBlock(_ parts: [any ResiliencePolicy]...) -> [any ResiliencePolicy] {
        buildArray(parts)
    }

    /// Supports `if` without `else`.
    public static func buildOptional(_ part: [any ResiliencePolicy]?) -> [any ResiliencePolicy] {
        part ?? []
    }

    /// Supports the first branch of `if` and `switch`.
    public static func buildEither(first part: [any ResiliencePolicy]) -> [any ResiliencePolicy] {
        part
    }

    /// Supports the other branches of `if` and `switch`.
    public static func buildEither(second part: [any ResiliencePolicy]) -> [any ResiliencePolicy] {
        part
    }

    /// Supports `for` loops.
    public static func buildArray(_ parts: [[any ResiliencePolicy]]) -> [any ResiliencePolicy] {
        parts.flatMap { $0 }
    }
}
