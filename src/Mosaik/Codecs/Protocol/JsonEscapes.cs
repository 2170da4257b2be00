using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>Replaces the <c>\uXXXX</c> escapes that System.Text.Json writes for web pages with UTF-8, which has at most half their size.</summary>
/// <remarks>
/// No built-in encoder leaves emoji unescaped, and an encoder in the options would disable the generated code of a serializer context.
/// </remarks>
internal static class JsonEscapes
{
    private const int EscapeLength = 6;

    /// <summary>Returns equivalent JSON, which is the same array if there is nothing to replace.</summary>
    public static byte[] Minimize(byte[] json)
    {
        ReadOnlySpan<byte> rest = json;
        if (rest.IndexOf(@"\u"u8) < 0)
            return json;
        var output = EncodingBuffers.Pool.Rent(json.Length);
        var length = 0;
        while (!rest.IsEmpty)
        {
            if (TryReadEscape(rest, out var rune) && !MustStayEscaped(rune))
            {
                if (rune.Value is '"' or '\\')
                    output[length++] = (byte)'\\';
                length += rune.EncodeToUtf8(output.AsSpan(length));
                rest = rest[(rune.Utf16SequenceLength * EscapeLength)..];
                continue;
            }

            // A backslash is copied together with the next byte, which may be another backslash.
            var count = rest.IndexOf((byte)'\\') switch { < 0 => rest.Length, 0 => Math.Min(2, rest.Length), var next => next };
            rest[..count].CopyTo(output.AsSpan(length));
            length += count;
            rest = rest[count..];
        }

        var result = length == json.Length ? json : output[..length];
        EncodingBuffers.Pool.Return(output);
        return result;
    }

    /// <summary>Whether a value of the type can depend on how its JSON was escaped, because a part has a custom converter or is untyped JSON.</summary>
    public static bool AreVisibleTo(JsonTypeInfo? contract, HashSet<Type> visitedTypes)
    {
        if (contract is null || contract.HasCustomConverter())
            return true;
        var type = contract.Type;
        if (type == typeof(object) || type == typeof(JsonElement) || type == typeof(JsonDocument) || type.IsAssignableTo(typeof(JsonNode)))
            return true;
        Type?[] parts = [contract.KeyType, contract.ElementType, .. contract.PolymorphismOptions?.DerivedTypes.Select(static derived => derived.DerivedType) ?? []];
        var properties = contract.Properties.Where(static property => property.Get is not null || property.Set is not null);
        return visitedTypes.Add(type) && parts.OfType<Type>().Select(contract.Options.FindContract)
            .Concat(properties.Select(JsonContracts.GetValueContract)).Any(part => AreVisibleTo(part, visitedTypes));
    }

    // Controls, line separators and bidirectional overrides stay inert for tools that print the stored bytes.
    private static bool MustStayEscaped(Rune rune) =>
        Rune.IsControl(rune) || rune.Value is 0x061C or 0x200E or 0x200F or (>= 0x2028 and <= 0x202E) or (>= 0x2066 and <= 0x2069);

    // Returns false for a lone surrogate, which UTF-8 cannot represent.
    private static bool TryReadEscape(ReadOnlySpan<byte> json, out Rune rune)
    {
        rune = default;
        return ReadCodeUnit(json) is { } first
            && (Rune.TryCreate(first, out rune) || (ReadCodeUnit(json[EscapeLength..]) is { } second && Rune.TryCreate(first, second, out rune)));
    }

    private static char? ReadCodeUnit(ReadOnlySpan<byte> json) =>
        json.Length >= EscapeLength && json.StartsWith(@"\u"u8)
        && ushort.TryParse(json[2..EscapeLength], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var unit)
            ? (char)unit
            : null;
}
