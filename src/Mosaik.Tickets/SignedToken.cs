using System.Buffers;
using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using Microsoft.IdentityModel.JsonWebTokens;

namespace Mosaik.Tickets;

/// <summary>A well-formed JWT. Its contents are untrusted until its signature is verified.</summary>
/// <param name="Token">The header and claims as parsed by Microsoft.IdentityModel.</param>
/// <param name="Claims">The claims with their original JSON types. Names are unique.</param>
/// <param name="SigningInput">The bytes that the signature covers.</param>
/// <param name="Signature">The signature.</param>
internal sealed record SignedToken(JsonWebToken Token, JsonElement Claims, byte[] SigningInput, byte[] Signature)
{
    private static readonly SearchValues<byte> Alphabet =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."u8);

    /// <summary>
    /// Parses the compact form. Rejects padding, white space and nonzero trailing bits, so that each token has only one valid encoding.
    /// </summary>
    public static bool TryRead(ReadOnlySpan<byte> text, [NotNullWhen(true)] out SignedToken? token)
    {
        token = null;
        if (text.ContainsAnyExcept(Alphabet) || text.Count((byte)'.') != 2)
            return false;
        var (firstDot, lastDot) = (text.IndexOf((byte)'.'), text.LastIndexOf((byte)'.'));
        if (Decode(text[..firstDot]) is null
            || Decode(text[(firstDot + 1)..lastDot]) is not { } claims
            || Decode(text[(lastDot + 1)..]) is not { } signature)
            return false;
        try
        {
            var json = JsonElement.Parse(claims, new JsonDocumentOptions { AllowDuplicateProperties = false });
            if (json.ValueKind != JsonValueKind.Object)
                return false;
            var parsedToken = new JsonWebToken(Encoding.ASCII.GetString(text));
            _ = (parsedToken.Alg, parsedToken.Kid); // force lazy parsing inside this try block
            token = new SignedToken(parsedToken, json, text[..lastDot].ToArray(), signature);
            return true;
        }
        catch (Exception e) when (e is ArgumentException or JsonException or InvalidOperationException or FormatException)
        {
            return false;
        }
    }

    /// <summary>Returns a string claim, or null if it is missing or has another type.</summary>
    public string? GetString(string name) =>
        Claims.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    /// <summary>Whether a claim equals <paramref name="text"/> or is an array that contains it.</summary>
    public bool ClaimContains(string name, string text) => Claims.TryGetProperty(name, out var value)
        && (value.ValueKind == JsonValueKind.Array ? value.EnumerateArray().Any(item => EqualsString(item, text)) : EqualsString(value, text));

    /// <summary>Reads a time claim. A missing claim succeeds with null.</summary>
    /// <returns>
    /// False if the claim is not a Unix time in seconds between the years 1970 and 9999. Fractional seconds are accepted (RFC 7519 §2).
    /// </returns>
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

    private static bool EqualsString(JsonElement value, string text) => value.ValueKind == JsonValueKind.String && value.ValueEquals(text);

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
