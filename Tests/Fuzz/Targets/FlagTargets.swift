import MartletModel
import MartletServiceModel

/// Flag definitions, and targeting rules with their contexts.
extension FuzzTarget {
    // Each `{}` or `[]` becomes a container, a compiled rule and a path.
    static let flagTargets = [
        FuzzTarget(
            "flag-definition",
            bytesPerByte: 256,
            samples: definitionSamples,
            flagDefinition
        ),
        FuzzTarget(
            "flag-evaluation",
            bytesPerByte: 256,
            samples: evaluationSamples,
            flagEvaluation
        ),
    ]

    private static func definitionSamples() -> [ByteSlice] {
        [
            #"{"flags":{"a":{"state":"ENABLED","variants":{"x":1.0,"y":-2e3},"defaultVariant":"x","targeting":{"if":[{"$ref":"e"},"y"]}}},"$evaluators":{"e":{"in":[{"var":"k"},["\u00e9\ud83d\ude00"]]}},"metadata":{"m":true}}"#,
            #"{"flags":[{"key":"a","state":"ENABLED","variants":{"x":{"n":null}},"targeting":{"fractional":[["x",3]]}}],"metadata":{"fractionalHashing":"v2"}}"#,
        ]
    }

    private static func evaluationSamples() -> [ByteSlice] {
        [
            #"[{"fractional":[{"var":"o"},["x",{"-":[{"var":"n"},1]}],["y"]]},{"o":{"f":1.5,"l":[1e30]},"n":7}]"#,
            #"[{"and":[{"sem_ver":[{"var":"v"},">=","1.2.0-rc.1"]},{"ends_with":[{"substr":[{"var":"v"},-3,2]},"b"]},{"missing_some":[1,["a.0","b"]]}]},{"v":"v1.2+b5"}]"#,
            #"[{"reduce":[{"map":[{"var":"l"},{"%":[{"var":""},2]}]},{"cat":[{"var":"accumulator"},{"var":"current"}]},""]},{"l":[1,"2",[3]]}]"#,
        ]
    }

    private static func flagDefinition(_ input: ByteSlice, _ run: FuzzRun) {
        guard let definition = run.decoding({ try? FlagDefinition(utf8: input.array) }) else {
            return
        }
        let again = try? FlagDefinition(json: definition.json)
        run.expect(
            again?.document == definition.document,
            "a definition changes when it is written"
        )
        let context = FlagContext(targetingKey: "user")
        run.expect(
            again?.evaluateAll(context: context, timestamp: 1).map(\.variant)
                == definition.evaluateAll(context: context, timestamp: 1).map(\.variant),
            "a definition evaluates differently after it was written"
        )
    }

    /// The input is `[rule, context]`.
    private static func flagEvaluation(_ input: ByteSlice, _ run: FuzzRun) {
        guard let parts = run.decoding({ try? FlagValue(parsing: input.array) })?.array,
            parts.count == 2,
            let context = try? FlagContext(json: parts[1])
        else { return }
        let variants: FlagValue = ["x": 1, "y": 2, "true": 3, "false": 4]
        let flag: FlagValue = ["state": "ENABLED", "variants": variants, "targeting": parts[0]]
        guard let definition = try? FlagDefinition(document: ["flags": ["f": flag]]) else { return }
        let result = definition.evaluate("f", context: context, timestamp: 1)
        run.expect(
            result.value == result.variant.flatMap { variants[$0] },
            "the value is not the variant's"
        )
    }
}
