import FoundationEssentials
import HTTPTypes
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletOperations
import Testing

@Suite struct RequestTests {
    @Test func anErrorHasTheOutcomeOfItsReason() {
        let cases: [(FailureReason, APIError.Code, APIError.Outcome?)] = [
            (.noLeader, .unavailable, .notExecuted), (.proposalTimedOut, .unavailable, .unknown),
            (.responseLost, .unavailable, .executed), (.unknown, .internal, .unknown),
            (.alreadyExists, .conflict, nil),
        ]
        for (reason, code, outcome) in cases {
            let status = EtcdStatus(reason, code: reason.code, message: "")
            let error = APIError(ClientError.refused(status))
            #expect(error.code == code && error.outcome == outcome, "\(reason)")
        }
    }

    @Test func aRequestBodyNamesItsWrongFieldWithoutQuotingValues() {
        struct Body: Codable {
            var dryRun: Bool?
            var items: [[String: Int?]]?
        }
        for (text, expected) in [
            (#"{"dry_run": true, "items": [{"a_b": null}]}"#, nil),
            (#"{"dryrun": true}"#, "the field dryrun is unknown or null"),
            (#"{"dry_run": null}"#, "the field dry_run is unknown or null"),
            (#"{"dry_run": "secret"}"#, "the field dry_run must be true or false"),
            (#"{"items": [{"a": 1e19}]}"#, "the field items.0.a has an invalid type or value"),
            (
                #"{"items": [{"K": 1, "\u212a": 2}]}"#,
                "the field items.0.\u{212a} is unknown or null"
            ),
            (
                #"{"x": 0.\#(String(repeating: "0", count: 130))1e148}"#,
                "the field x is unknown or null"
            ),
            (
                String(repeating: "[", count: 500),
                "in the body, values are nested more than 100 levels deep"
            ),
            ("[", "the body is not a JSON object, or has a number that is out of range"),
        ] as [(String, String?)] {
            var message: String?
            do throws(APIError) {
                _ = try JSON.decode(Body.self, from: Data(text.utf8))
            } catch {
                message = error.message
            }
            #expect(message == expected)
        }
    }

    @Test func aPreviewIsCutBetweenCharacters() {
        #expect(BytesField(ByteSlice("a€b"), limit: 3).data == "a")
        #expect(BytesField(ByteSlice("a€b"), limit: 4).data == "a€")
        #expect(BytesField(ByteSlice([0xff, 0x80, 0x80]), limit: 3).encoding == .base64)
    }
}
