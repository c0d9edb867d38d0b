import Testing

@testable import MartletServiceModel

struct TargetingTests {
    private static let context = FlagContext(
        targetingKey: "u1",
        attributes: [
            "n": 7, "text": "héllo", "list": [1, 2, 3], "device": ["os": "ios"], "empty": "",
            "$flagd": 1,
        ]
    )

    private func run(_ rule: String) throws -> FlagValue {
        var compiler = try RuleCompiler(evaluators: [:])
        var interpreter = Interpreter(
            context: Self.context,
            flagKey: "f",
            timestamp: 1_000,
            hashing: .v3,
            budget: StepBudget(FlagLimits.stepsMax)
        )
        return try interpreter.run(compiler.compile(json(rule), at: .root).rule)
    }

    private func evaluate(
        _ text: String,
        _ context: FlagContext = Self.context
    ) throws -> FlagEvaluation {
        try FlagDefinition(json: text).evaluate("f", context: context, timestamp: 0)
    }

    @Test(arguments: [
        (
            #"[{"var": "device.os"}, {"var": "list.1"}, {"var": "list.9"}, {"var": ["no.such", 4]}]"#,
            #"["ios",2,null,4]"#
        ),
        (
            #"[{"var": "targetingKey"}, {"var": "$flagd.flagKey"}, {"var": "$flagd.timestamp"}]"#,
            #"["u1","f",1000]"#
        ),
        (
            #"[{"missing": ["n", "empty", "x"]}, {"missing_some": [1, ["n", "x"]]}]"#,
            #"[["empty","x"],[]]"#
        ),
        (
            #"[{"==": [1, "1"]}, {"==": [0, false]}, {"==": [null, false]}, {"==": [[1], [1]]}]"#,
            "[true,true,false,false]"
        ),
        (
            #"[{"===": [1, 1.0]}, {"===": [1, true]}, {"==": ["\u00e9", "e\u0301"]}]"#,
            "[true,false,false]"
        ),
        (
            #"[{"<": [1, "2", 3]}, {"<": ["10", "9"]}, {">=": ["x", 1]}, {"<": [null, 1]}]"#,
            "[true,true,false,true]"
        ),
        (
            #"[{"+": [1, "2.5"]}, {"-": 3}, {"/": [6, 4]}, {"%": [-7, 2]}, {"max": [1, 3.0]}]"#,
            "[3.5,-3,1.5,-1,3]"
        ),
        (
            #"[{"%": [9007199254740993, 10]}, {"!": {"%": [1, 0]}}, {">": [{"/": [1, 0]}, 9]}]"#,
            "[3,true,true]"
        ),
        (
            #"[{"and": [1, [], 2]}, {"or": [0, "", "a"]}, {"if": [0, 1, 0, 2]}, {"!!": [{}]}]"#,
            #"[[],"a",null,true]"#
        ),
        (
            #"[{"in": ["ll", {"var": "text"}]}, {"in": [2.0, {"var": "list"}]}, {"in": [1, ["1"]]}]"#,
            "[true,true,false]"
        ),
        (
            #"[{"substr": [{"var": "text"}, 1, -2]}, {"substr": ["abc", -1e99]}, {"cat": [1, true]}]"#,
            #"["él","abc","1true"]"#
        ),
        (
            #"{"map": [{"filter": [{"var": "list"}, {">": [{"var": ""}, 1]}]}, {"*": [{"var": ""}, 2]}]}"#,
            "[4,6]"
        ),
        (
            #"{"reduce": [{"var": "list"}, {"+": [{"var": "current"}, {"var": "accumulator"}]}, {"var": "n"}]}"#,
            "13"
        ),
        (
            #"[{"all": [[], true]}, {"some": [[0, 1], {"var": ""}]}, {"none": [null, true]}]"#,
            "[false,true,true]"
        ),
        (
            #"[{"starts_with": [{"var": "text"}, "hé"]}, {"ends_with": [{"var": "n"}, "7"]}]"#,
            "[true,null]"
        ),
        (
            #"[{"sem_ver": ["v1.2", "=", "1.2.0+b"]}, {"sem_ver": ["1.9.0", "~", "1.10.0"]}]"#,
            "[true,false]"
        ),
        (
            #"[{"sem_ver": [{"var": "text"}, "<", "1"]}, {"fractional": [{"var": "x"}, ["a"]]}]"#,
            "[null,null]"
        ),
        (#"{"fractional": [["a", {"-": [0, 5]}], ["b", {"var": "n"}]]}"#, #""b""#),
    ])
    func operatorsFollowJsonLogic(rule: String, expected: String) throws {
        #expect(try run(rule).description == expected)
    }

    /// The example of Semantic Versioning 2.0, section 11.
    @Test func versionsAreOrdered() throws {
        let suffixes = [
            "-alpha", "-alpha.1", "-alpha.beta", "-beta", "-beta.2", "-beta.11", "-rc.1", "",
        ]
        let versions = try suffixes.map { try #require(SemanticVersion(.string("1.0.0" + $0))) }
        for (left, right) in zip(versions, versions.dropFirst()) {
            #expect(SemanticVersion.Comparison.less.holds(left, right))
            #expect(!SemanticVersion.Comparison.less.holds(right, left))
        }
        for text in ["", "1.", "01.0.0", "1.0.0.0", "1.0.0-", "1.0.0-01", "1.0.0+", "1.0.0-a_b"] {
            #expect(SemanticVersion(.string(text)) == nil, "\(text)")
        }
    }

    /// The examples of RFC 8949, appendix A, and whole numbers that are written with a fraction.
    @Test(arguments: [
        ("1000000", "1a000f4240"), ("-1000", "3903e7"), ("1.5", "f93e00"),
        ("1.1", "fb3ff199999999999a"),
        ("5.960464477539063e-8", "f90001"), ("0.00006103515625", "f90400"),
        ("3.4028234663852886e+38", "fa7f7fffff"),
        ("100000.0", "1a000186a0"), ("-0.0", "00"), ("1e19", "1b8ac7230489e80000"),
        (#"{"aa": null, "b": [true, "ü"]}"#, "a2616282f562c3bc626161f6"),
    ])
    func valuesAreEncodedAsDeterministicCBOR(value: String, hex: String) throws {
        #expect(
            try CBOR.encode(json(value)).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
                .joined() == hex
        )
    }

    /// The expected buckets were computed with Python's mmh3 and cbor2; a change would move users.
    @Test(arguments: [
        ("v3", "11001000011001101000101000111011"), ("v2", "11000111100010001001110110011111"),
    ])
    func rolloutsAreStable(hashing: String, expected: String) throws {
        let text = definition(
            targeting: #"{"fractional": [["on", 50], ["off", 50]]}"#,
            metadata: #"{"fractionalHashing": "\#(hashing)"}"#
        )
        let buckets = try (0..<32).map {
            try evaluate(text, FlagContext(targetingKey: "u\($0)")).value == true ? "1" : "0"
        }
        #expect(buckets.joined() == expected)
        #expect(try evaluate(text, FlagContext()).reason == .default)
    }

    @Test func eachOutcomeHasItsReason() throws {
        #expect(try evaluate(definition(targeting: "{}")).reason == .static)
        #expect(try evaluate(definition(targeting: #"{"if": [false, "on"]}"#)).variant == "off")
        #expect(
            try evaluate(definition(targeting: #"{"if": [true, "on"]}"#)).reason == .targetingMatch
        )
        #expect(try evaluate(definition(targeting: #"{"var": "text"}"#)).reason == .error)
        #expect(try evaluate(#"{"flags": {}}"#).reason == .notFound)
        let disabled = try evaluate(
            definition(targeting: "{}").replacing("ENABLED", with: "DISABLED")
        )
        #expect(disabled.reason == .disabled && disabled.value == nil)
    }

    @Test(arguments: [
        #"{"cat": [{"var": "accumulator"}, {"var": "accumulator"}]}"#,
        #"[{"var": "accumulator"}, {"var": "accumulator"}]"#,
        #"[{"var": "accumulator"}]"#,
    ])
    func valuesCannotGrowWithoutLimit(step: String) throws {
        let context = FlagContext(attributes: ["list": .array(Array(repeating: 1, count: 200))])
        let rule = #"{"if": [{"reduce": [{"var": "list"}, \#(step), "x"]}, "on"]}"#
        #expect(
            try evaluate(definition(targeting: rule), context).errorMessage?.contains(
                "evaluation cost"
            ) == true
        )
    }

    @Test func referencesThatMultiplyCostOnlyTheLimit() throws {
        let levels = (1...20).map { level in
            let lower = #"{"$ref": "e\#(level - 1)"}"#
            return #""e\#(level)": {"and": [\#(lower), \#(lower), \#(lower), \#(lower)]}"#
        }
        let text = definition(
            targeting: #"{"$ref": "e20"}"#,
            evaluators: #"{"e0": true, \#(levels.joined(separator: ","))}"#
        )
        #expect(try evaluate(text).errorMessage?.contains("evaluation cost") == true)
    }
}
