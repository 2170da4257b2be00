using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Mosaik.Quic;

namespace Mosaik.Relay.Driver;

/// <summary>
/// Obtains an endpoint's public address from a relay through QUIC address discovery (docs/protocol/relay.md#public-addresses).
/// </summary>
internal static class QuicAddressClient
{
    private const string ServerAuthenticationOid = "1.3.6.1.5.5.7.3.1";

    /// <summary>
    /// Asks the relay at <paramref name="server"/> once for the public address of <paramref name="endpoint"/>. The relay's certificate must
    /// be valid for <paramref name="host"/>. If <paramref name="trustedRoots"/> is null, the system trust store is used.
    /// </summary>
    /// <returns>The observed address, or the reason for the failure.</returns>
    public static async ValueTask<(IPEndPoint? ObservedAddress, string? Failure)> QueryAsync(
        QuicEndpoint endpoint, IPEndPoint server, string host, TimeProvider timeProvider, X509Certificate2Collection? trustedRoots,
        CancellationToken cancellationToken)
    {
        host = host.TrimEnd('.');
        try
        {
            var name = IPAddress.TryParse(host, out _) ? null : host; // SNI must not contain an IP address (RFC 6066 §3)
            var report = await endpoint.DiscoverAddressAsync(server, name, QuicAddressService.Alpn, cancellationToken).ConfigureAwait(false);
            // Validate the certificates only now. Loading the system trust store during the handshake would block all of the endpoint's
            // connections.
            var failure = ValidateCertificates(report.Certificates, host, timeProvider.GetUtcNow(), trustedRoots);
            return (failure is null ? report.ObservedAddress : null, failure);
        }
        catch (Exception error) when (error is QuicException or CryptographicException)
        {
            return (null, error.Message);
        }
    }

    /// <summary>Validates the chain and host name without network access. Returns the error, or null if the certificate is valid.</summary>
    private static string? ValidateCertificates(IReadOnlyList<byte[]> certificates, string host, DateTimeOffset now, X509Certificate2Collection? trustedRoots)
    {
        using var leaf = X509CertificateLoader.LoadCertificate(certificates[0]);
        using var chain = new X509Chain();
        var policy = chain.ChainPolicy;
        try
        {
            foreach (var intermediate in certificates.Skip(1))
                policy.ExtraStore.Add(X509CertificateLoader.LoadCertificate(intermediate));
            policy.ApplicationPolicy.Add(new Oid(ServerAuthenticationOid));
            policy.RevocationMode = X509RevocationMode.NoCheck;
            policy.DisableCertificateDownloads = true;
            policy.VerificationTime = now.LocalDateTime;
            if (trustedRoots is not null)
            {
                policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
                policy.CustomTrustStore.AddRange(trustedRoots);
            }

            if (!chain.Build(leaf))
                return $"its certificate is not trusted: {string.Join(", ", chain.ChainStatus.Select(static s => s.Status))}";
            return leaf.MatchesHostname(host) ? null : $"its certificate is not valid for {host}";
        }
        finally
        {
            foreach (var certificate in policy.ExtraStore.Concat(chain.ChainElements.Select(static e => e.Certificate)))
                certificate.Dispose();
        }
    }
}
