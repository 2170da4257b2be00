using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Mosaik.Quic;

namespace Mosaik.Relay.Driver;

/// <summary>Asks a relay by QUIC where it sees an endpoint (docs/protocol/relay.md#public-addresses).</summary>
internal static class QuicAddressQuestion
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    /// <summary>Asks once.</summary>
    /// <param name="endpoint">Whose address is wanted.</param>
    /// <param name="server">Where the relay answers.</param>
    /// <param name="host">The host in its URL, for which it has to have a certificate.</param>
    /// <param name="timeProvider">The clock by which certificates are valid.</param>
    /// <param name="authorities">Whom to trust; null = those that the system trusts.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The address, or why there is none.</returns>
    public static async ValueTask<(IPEndPoint? Seen, string? Failure)> AskAsync(
        QuicEndpoint endpoint, IPEndPoint server, string host, TimeProvider timeProvider, X509Certificate2Collection? authorities,
        CancellationToken cancellationToken)
    {
        host = host.TrimEnd('.');
        try
        {
            var name = IPAddress.TryParse(host, out _) ? null : host; // RFC 6066 §3
            var report = await endpoint.AskAddressAsync(server, name, QuicAddressService.Alpn, cancellationToken).ConfigureAwait(false);
            // Only now, and not in the handshake: to read the system's authorities would hold up all connections of the endpoint.
            return Distrust(report.Certificates, host, timeProvider.GetUtcNow(), authorities) is { } failure ? (null, failure) : (report.Seen, null);
        }
        catch (Exception error) when (error is QuicException or CryptographicException)
        {
            return (null, error.Message);
        }
    }

    /// <summary>Why certificates do not show that this is the host; null if they do. Nobody else is asked about them.</summary>
    private static string? Distrust(IReadOnlyList<byte[]> shown, string host, DateTimeOffset now, X509Certificate2Collection? authorities)
    {
        using var own = X509CertificateLoader.LoadCertificate(shown[0]);
        using var chain = new X509Chain();
        var policy = chain.ChainPolicy;
        try
        {
            foreach (var other in shown.Skip(1))
                policy.ExtraStore.Add(X509CertificateLoader.LoadCertificate(other));
            policy.ApplicationPolicy.Add(new Oid(ServerAuthentication));
            (policy.RevocationMode, policy.DisableCertificateDownloads, policy.VerificationTime) = (X509RevocationMode.NoCheck, true, now.LocalDateTime);
            if (authorities is not null)
            {
                policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
                policy.CustomTrustStore.AddRange(authorities);
            }

            if (!chain.Build(own))
                return $"its certificate is not trusted: {string.Join(", ", chain.ChainStatus.Select(static s => s.Status))}";
            return own.MatchesHostname(host) ? null : $"its certificate is not valid for {host}";
        }
        finally
        {
            foreach (var each in policy.ExtraStore.Concat(chain.ChainElements.Select(static e => e.Certificate)))
                each.Dispose();
        }
    }
}
