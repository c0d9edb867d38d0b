// The code of docs/sdk/testing.md.
import MartletTesting
