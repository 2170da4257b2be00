using System.Text.Json;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Compares the structure of two JSON values without allocating. An ordinary update has the structure of the stored value, so the stored
/// value has no property that the update would lose.
/// </summary>
internal static class JsonShape
{
    /// <summary>Whether the values have the same objects, arrays and property names in the same order. Only their scalars may differ.</summary>
    public static bool AreEqual(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var left = new Utf8JsonReader(first);
        var right = new Utf8JsonReader(second);
        try
        {
            while (left.Read())
            {
                if (!right.Read() || GetRole(left.TokenType) != GetRole(right.TokenType))
                    return false;
                if (left.TokenType == JsonTokenType.PropertyName && !left.ValueSpan.SequenceEqual(right.ValueSpan))
                    return false;
            }

            return !right.Read();
        }
        catch (JsonException)
        {
            return false; // only the application's serializer options can decide whether comments or deeper nesting are valid
        }

        static JsonTokenType GetRole(JsonTokenType token) =>
            token is JsonTokenType.String or JsonTokenType.Number or JsonTokenType.True or JsonTokenType.False ? JsonTokenType.Null : token;
    }
}
