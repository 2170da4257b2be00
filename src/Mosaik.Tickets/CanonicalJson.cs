using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Mosaik.Networking;

namespace Mosaik.Tickets;

/// <summary>
/// Writes canonical JSON: no white space, properties sorted by their UTF-8 bytes, and only mandatory escapes. JWT claims are hashed into
/// group ids in this form, so the output must match Rust mosaik byte for byte.
/// </summary>
internal static class CanonicalJson
{
    private static readonly string[] RegisteredClaimNames = ["iss", "sub", "aud", "exp", "nbf", "iat", "jti"];

    private static readonly Comparer<string> Utf8Comparer = Comparer<string>.Create(
        static (x, y) => Encoding.UTF8.GetBytes(x).AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(y)));

    /// <summary>Validates application claims and returns them sorted by name, with canonical JSON values.</summary>
    /// <exception cref="MosaikConfigurationException">
    /// A claim uses a standard JWT claim name, such as <c>iss</c>, or contains a non-integer number.
    /// </exception>
    public static (string Name, string Value)[] SerializeClaims(JsonObject claims, string optionName)
    {
        OptionCheck.RequireNotNull(claims, optionName);
        var members = GetSortedMembers(JsonElement.Parse(claims.ToJsonString())).ToArray();
        foreach (var member in members)
        {
            OptionCheck.Require(!RegisteredClaimNames.Contains(member.Name, StringComparer.Ordinal), optionName,
                $"must not contain the registered claim {member.Name}, which is configured separately");
            OptionCheck.Require(!HasFraction(member.Value), optionName, $"contains a non-integer number in {member.Name}. Use a string instead");
        }

        return Array.ConvertAll(members, static member => (member.Name, Serialize(member.Value)));
    }

    /// <summary>Converts the result of <see cref="SerializeClaims"/> back to a new JSON object.</summary>
    public static JsonObject ToObject(IEnumerable<(string Name, string Value)> claims) =>
        new(claims.Select(static claim => KeyValuePair.Create(claim.Name, JsonNode.Parse(claim.Value))));

    public static string Serialize(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Object => SerializeObject(GetSortedMembers(value).Select(static member => (member.Name, Serialize(member.Value)))),
        JsonValueKind.Array => $"[{string.Join(',', value.EnumerateArray().Select(Serialize))}]",
        JsonValueKind.String => Serialize(value.GetString()!), // not null for a string value
        _ => value.GetRawText(),
    };

    /// <summary>Writes an object from already serialized values, in the given order.</summary>
    public static string SerializeObject(IEnumerable<(string Name, string Value)> members) =>
        $"{{{string.Join(',', members.Select(static member => $"{Serialize(member.Name)}:{member.Value}"))}}}";

    public static string Serialize(string text)
    {
        var json = new StringBuilder("\"");
        foreach (var c in text)
        {
            var escapeIndex = "\"\\\b\f\n\r\t".IndexOf(c, StringComparison.Ordinal);
            if (escapeIndex >= 0)
                json.Append('\\').Append("\"\\bfnrt"[escapeIndex]);
            else if (c < ' ')
                json.Append(CultureInfo.InvariantCulture, $"\\u{(int)c:x4}");
            else
                json.Append(c);
        }

        return json.Append('"').ToString();
    }

    private static IEnumerable<JsonProperty> GetSortedMembers(JsonElement value) => value.EnumerateObject().OrderBy(static m => m.Name, Utf8Comparer);

    private static bool HasFraction(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Object => value.EnumerateObject().Any(static member => HasFraction(member.Value)),
        JsonValueKind.Array => value.EnumerateArray().Any(HasFraction),
        JsonValueKind.Number => !value.TryGetInt64(out _) && !value.TryGetUInt64(out _),
        _ => false,
    };
}
