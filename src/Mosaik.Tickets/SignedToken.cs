using System.Buffers;
using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using Microsoft.IdentityModel.JsonWebTokens;

namespace Mosaik.Tickets;

/// <summary>A token whose form is right. Nothing in it is believed before its signature is checked.</summary>
/// <param name="Token">Header and claims, as the library reads them.</param>
/// <param name="Claims">The claims with their types as they are written; no name occurs twice.</param>
/// <param name="Signed">What the signature covers.</param>
/// <param name="Signature">The signature.</param>
internal sealed record SignedToken(JsonWebToken Token, JsonElement Claims, byte[] Signed, byte[] Signature)
{
    private static readonly SearchValues<byte> Alphabet =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."u8);

    /// <summary>Reads the compact form strictly: without padding, white space or spare bits, so that a token has one spelling.</summary>
    public static bool TryRead(ReadOnlySpan<byte> text, [NotNullWhen(true)] out SignedToken? token)
    {
        token = null;
        if (text.ContainsAnyExcept(Alphabet) || text.Count((byte)'.') != 2)
            return false;
        var (first, last) = (text.IndexOf((byte)'.'), text.LastIndexOf((byte)'.'));
        if (Decode(text[..first]) is null || Decode(text[(first + 1)..last]) is not { } claims || Decode(text[(last + 1)..]) is not { } signature)
            return false;
        try
        {
            var json = JsonElement.Parse(claims, new JsonDocumentOptions { AllowDuplicateProperties = false });
            if (json.ValueKind != JsonValueKind.Object)
                return false;
            var parsed = new JsonWebToken(Encoding.ASCII.GetString(text));
            _ = (parsed.Alg, parsed.Kid); // read when they are first asked for
            token = new SignedToken(parsed, json, text[..last].ToArray(), signature);
            return true;
        }
        catch (Exception e) when (e is ArgumentException or JsonException or InvalidOperationException or FormatException)
        {
            return false;
        }
    }

    /// <summary>A claim that is a text; null if it is missing or something else.</summary>
    public string? Text(string name) =>
        Claims.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    /// <summary>Whether a claim is a text, or a list that has it.</summary>
    public bool Names(string name, string text) => Claims.TryGetProperty(name, out var value)
        && (value.ValueKind == JsonValueKind.Array ? value.EnumerateArray().Any(item => Is(item, text)) : Is(value, text));

    /// <summary>A claim that is a time, null if it is missing.</summary>
    /// <returns>False if it is not a number of seconds from 1970 to the year 9999. RFC 7519 §2 allows fractions.</returns>
    public bool TryGetTime(string name, out DateTimeOffset? time)
    {
        time = null;
        if (!Claims.TryGetProperty(name, out var value) || value.ValueKind == JsonValueKind.Null)
            return true;
        if (value.ValueKind != JsonValueKind.Number || !value.TryGetDecimal(out var seconds)
            || seconds < 0 || seconds > DateTimeOffset.MaxValue.ToUnixTimeSeconds())
            return false;
        time = DateTimeOffset.UnixEpoch.AddTicks((long)(seconds * TimeSpan.TicksPerSecond));
        return true;
    }

    private static bool Is(JsonElement value, string text) => value.ValueKind == JsonValueKind.String && value.ValueEquals(text);

    private static byte[]? Decode(ReadOnlySpan<byte> part)
    {
        var bytes = new byte[Base64Url.GetMaxDecodedLength(part.Length)];
        return !part.IsEmpty
            && Base64Url.DecodeFromUtf8(part, bytes, out _, out var length) == OperationStatus.Done
            && part.SequenceEqual(Base64Url.EncodeToUtf8(bytes.AsSpan(0, length)))
                ? bytes[..length]
                : null;
    }
}
