using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;
using Mosaik.Networking.Driver;

namespace Mosaik.Tickets.Driver;

/// <summary>Fetches an identity provider's signing keys through OpenID Connect Discovery 1.0.</summary>
internal sealed class KeyFetcher(Uri issuer, HttpClient? sharedClient) : IDisposable
{
    private const int MaxResponseBytes = 1024 * 1024, MaxKeys = 64, MinRsaBits = 2048;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    // Redirects are disabled, because they would bypass IsSafe.
    private readonly HttpClient _http = sharedClient ?? new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, PooledConnectionLifetime = RequestTimeout });

    /// <summary>
    /// Whether the URL uses HTTPS, or HTTP on loopback. With any other URL, a man-in-the-middle attacker could substitute the keys.
    /// </summary>
    public static bool IsSafe(Uri address) =>
        address.IsAbsoluteUri && (address.Scheme == Uri.UriSchemeHttps || (address.Scheme == Uri.UriSchemeHttp && address.IsLoopback));

    /// <exception cref="IdentityProviderException">A request failed, or its response is unusable.</exception>
    public async Task<(string Issuer, JwtKey[] Keys)> FetchAsync(CancellationToken cancellationToken)
    {
        var expectedIssuer = issuer.AbsoluteUri.TrimEnd('/');
        var configurationUrl = new Uri(expectedIssuer + "/.well-known/openid-configuration");
        var configuration = await GetAsync(configurationUrl, cancellationToken).ConfigureAwait(false);
        if (GetString(configuration, "issuer") is not { } name || !Uri.TryCreate(name, UriKind.Absolute, out var reportedIssuer))
            throw new IdentityProviderException(configurationUrl, "does not specify an issuer.");
        if (reportedIssuer.AbsoluteUri.TrimEnd('/') != expectedIssuer)
            throw new IdentityProviderException(configurationUrl,
                $"belongs to a different issuer, {reportedIssuer.AbsoluteUri}. If that is the intended provider, use its URL as "
                + "the issuer.");
        if (!Uri.TryCreate(GetString(configuration, "jwks_uri"), UriKind.Absolute, out var address) || !IsSafe(address)
            || (address.IsLoopback && !issuer.IsLoopback)) // a remote provider must not direct requests to this host
            throw new IdentityProviderException(configurationUrl, "does not specify a jwks_uri that uses https.");
        var keySet = await GetAsync(address, cancellationToken).ConfigureAwait(false);
        if (!keySet.TryGetProperty("keys", out var keys) || keys.ValueKind != JsonValueKind.Array)
            throw new IdentityProviderException(address, "did not return a JSON Web Key Set.");
        JwtKey[] usableKeys = [.. keys.EnumerateArray().Select(ParseKey).OfType<JwtKey>().Take(MaxKeys)];
        return usableKeys.Length > 0 ? (name, usableKeys) : throw new IdentityProviderException(issuer, "does not publish a supported public signing key.");
    }

    public void Dispose()
    {
        if (sharedClient is null)
            _http.Dispose();
    }

    private static string? GetString(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    /// <summary>
    /// Parses a JSON Web Key. Returns null if the key is unsupported or not meant for signing. RFC 7517 §5 says to ignore such keys.
    /// </summary>
    private static JwtKey? ParseKey(JsonElement json)
    {
        try
        {
            var key = new JsonWebKey(json.GetRawText());

            // Symmetric (oct) keys are never accepted, because anyone could sign with a published secret.
            var defaultAlgorithm = (key.Kty, key.Crv) switch
            {
                ("RSA", _) when key.KeySize >= MinRsaBits => "RS256",
                ("EC", "P-256") => "ES256",
                ("EC", "P-384") => "ES384",
                ("EC", "P-521") => "ES512",
                ("OKP", "Ed25519") => "EdDSA",
                _ => null,
            };
            return defaultAlgorithm is null || key.Use is not (null or "sig") ? null : JwtKey.From(key, key.Alg ?? defaultAlgorithm);
        }
        catch (Exception e) when (e is ArgumentException or FormatException or CryptographicException)
        {
            return null;
        }
    }

    private async Task<JsonElement> GetAsync(Uri address, CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(TimeProvider.System, RequestTimeout, "Fetching", null, null, cancellationToken);
        try
        {
            using var response = await _http.GetAsync(address, HttpCompletionOption.ResponseHeadersRead, deadline.Token).ConfigureAwait(false);
            var status = (int)response.StatusCode;
            if (!response.IsSuccessStatusCode)
                throw new IdentityProviderException(address,
                    $"responded with HTTP status {status}.", isTransient: status is 429 or >= 500);
            await response.Content.LoadIntoBufferAsync(MaxResponseBytes, deadline.Token).ConfigureAwait(false);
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
