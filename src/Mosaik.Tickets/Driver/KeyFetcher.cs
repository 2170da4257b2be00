using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;
using Mosaik.Networking.Driver;

namespace Mosaik.Tickets.Driver;

/// <summary>Fetches an identity provider's signing keys through OpenID Connect Discovery 1.0.</summary>
internal sealed class KeyFetcher(Uri issuer, HttpClient? shared) : IDisposable
{
    private const int MaxBytes = 1024 * 1024, MaxKeys = 64, LeastRsaBits = 2048;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    // Redirects are disabled, because they would bypass IsSafe.
    private readonly HttpClient _http = shared ?? new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, PooledConnectionLifetime = Limit });

    /// <summary>Whether the URL is protected against key injection by an on-path attacker: HTTPS, or HTTP on loopback.</summary>
    public static bool IsSafe(Uri address) =>
        address.IsAbsoluteUri && (address.Scheme == Uri.UriSchemeHttps || (address.Scheme == Uri.UriSchemeHttp && address.IsLoopback));

    /// <exception cref="IdentityProviderException">A request failed, or its response is unusable.</exception>
    public async Task<(string Issuer, JwtKey[] Keys)> FetchAsync(CancellationToken cancellationToken)
    {
        var expected = issuer.AbsoluteUri.TrimEnd('/');
        var page = new Uri(expected + "/.well-known/openid-configuration");
        var settings = await GetAsync(page, cancellationToken).ConfigureAwait(false);
        if (Text(settings, "issuer") is not { } name || !Uri.TryCreate(name, UriKind.Absolute, out var named))
            throw new IdentityProviderException(page, "does not specify an issuer.");
        if (named.AbsoluteUri.TrimEnd('/') != expected)
            throw new IdentityProviderException(page,
                $"belongs to a different issuer, {named.AbsoluteUri}. If that is the intended provider, use its URL as "
                + "the issuer.");
        if (!Uri.TryCreate(Text(settings, "jwks_uri"), UriKind.Absolute, out var address) || !IsSafe(address) || (address.IsLoopback && !issuer.IsLoopback))
            throw new IdentityProviderException(page, "does not specify a jwks_uri that uses https.");
        var set = await GetAsync(address, cancellationToken).ConfigureAwait(false);
        if (!set.TryGetProperty("keys", out var keys) || keys.ValueKind != JsonValueKind.Array)
            throw new IdentityProviderException(address, "did not return a JSON Web Key Set.");
        JwtKey[] usable = [.. keys.EnumerateArray().Select(KeyOf).OfType<JwtKey>().Take(MaxKeys)];
        return usable.Length > 0 ? (name, usable) : throw new IdentityProviderException(issuer, "does not publish a supported public signing key.");
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (shared is null)
            _http.Dispose();
    }

    private static string? Text(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    /// <summary>Parses a signing key. Returns null for other and unsupported keys, which RFC 7517 §5 says to ignore.</summary>
    private static JwtKey? KeyOf(JsonElement json)
    {
        try
        {
            var key = new JsonWebKey(json.GetRawText());

            // Symmetric (oct) keys are never accepted, because anyone could sign with a published secret.
            var usual = (key.Kty, key.Crv) switch
            {
                ("RSA", _) when key.KeySize >= LeastRsaBits => "RS256",
                ("EC", "P-256") => "ES256",
                ("EC", "P-384") => "ES384",
                ("EC", "P-521") => "ES512",
                ("OKP", "Ed25519") => "EdDSA",
                _ => null,
            };
            return usual is null || key.Use is not (null or "sig") ? null : JwtKey.From(key, key.Alg ?? usual);
        }
        catch (Exception e) when (e is ArgumentException or FormatException or CryptographicException)
        {
            return null;
        }
    }

    private async Task<JsonElement> GetAsync(Uri address, CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(TimeProvider.System, Limit, "Fetching", null, null, cancellationToken);
        try
        {
            using var response = await _http.GetAsync(address, HttpCompletionOption.ResponseHeadersRead, deadline.Token).ConfigureAwait(false);
            var status = (int)response.StatusCode;
            if (!response.IsSuccessStatusCode)
                throw new IdentityProviderException(address,
                    $"responded with HTTP status {status}.", isTransient: status is 429 or >= 500);
            await response.Content.LoadIntoBufferAsync(MaxBytes, deadline.Token).ConfigureAwait(false);
            var json = JsonElement.Parse(await response.Content.ReadAsStringAsync(deadline.Token).ConfigureAwait(false));
            return json.ValueKind == JsonValueKind.Object ? json : throw new JsonException("Expected a JSON object.");
        }
        catch (JsonException e)
        {
            throw new IdentityProviderException(address, "did not return a JSON object.", cause: e);
        }
        catch (Exception e) when (e is not IdentityProviderException && !cancellationToken.IsCancellationRequested)
        {
            var problem = deadline.IsExpired ? "did not respond within 30 s." : $"cannot be read: {e.Message}";
            throw new IdentityProviderException(address, problem, isTransient: true, e);
        }
    }
}
