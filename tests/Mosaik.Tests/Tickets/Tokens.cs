using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Tickets;

namespace Mosaik.Tests.Tickets;

/// <summary>Shared fixtures: a peer entry, a secret, a fixed time, and tokens built independently of the code under test.</summary>
internal static class Tokens
{
    public const long Now = 1_767_323_045;

    public static byte[] Secret { get; } = UniqueId.Hash("mosaik.test.jwt.secret"u8).ToByteArray();

    public static JwtKey Key { get; } = JwtKey.Hmac(Secret);

    public static PeerEntry Node { get; } = EntryOf("node");

    public static JsonElement Vectors { get; } = JsonElement.Parse(File.ReadAllBytes(Repository.Vectors("collections.json"))).GetProperty("tickets");

    public static FakeTimeProvider Clock() => new(DateTimeOffset.FromUnixTimeSeconds(Now));

    public static PeerEntry EntryOf(string secret, string network = "tickets") =>
        PeerEntry.Create(network, SecretKey.FromText(secret).PeerId, new PeerVersion(Now * 1000, Now * 1000));

    public static string Text(this JsonElement json, string name) => json.GetProperty(name).GetString()!;

    /// <summary>Signs a token. In the claims, ' stands for a double quote, NODE for the node id, and <c>@-5</c> for five seconds ago.</summary>
    public static string Sign(string claims, string header = "{'alg':'HS256'}")
    {
        claims = string.Concat(claims.Replace("NODE", Node.Id.ToString()).Split('@').Select(static (part, i) => i == 0 ? part : ResolveRelativeTime(part)));
        var signed = $"{Part(header)}.{Part(claims)}";
        return $"{signed}.{Base64Url.EncodeToString(HMACSHA256.HashData(Secret, Encoding.ASCII.GetBytes(signed)))}";
    }

    public static string Part(string json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json.Replace('\'', '"')));

    /// <summary>Returns why a token is rejected, or null if it is valid.</summary>
    public static string? RejectionReason(this JwtValidator validator, string token, PeerEntry? node = null)
    {
        var bytes = Encoding.UTF8.GetBytes(token);
        var reason = validator.Explain(bytes, node ?? Node);
        Assert.Equal(reason is null, validator.TryValidate(bytes, node ?? Node, out _));
        return reason;
    }

    private static string ResolveRelativeTime(string part)
    {
        var end = part.IndexOfAny([',', '}']);
        return FormattableString.Invariant($"{Now + long.Parse(part.AsSpan(0, end), provider: null)}{part[end..]}");
    }
}
