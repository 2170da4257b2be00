using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using Mosaik.Relay.Driver;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay;

/// <summary>Measures the latency to relays.</summary>
internal static class RelayProbe
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    /// <summary>Measures the round-trip time to a relay. An unreachable relay is reported in the result, not as an exception.</summary>
    /// <param name="relay">The relay's <c>http</c> or <c>https</c> URL. The path is ignored.</param>
    /// <param name="timeProvider">The clock, or null for the system clock.</param>
    /// <param name="certificateValidation">Validates the relay's certificate. Null uses the system trust store.</param>
    /// <param name="cancellationToken">Cancels the probe.</param>
    public static async ValueTask<RelayPingResult> PingAsync(
        Uri relay,
        TimeProvider? timeProvider = null,
        RemoteCertificateValidationCallback? certificateValidation = null,
        CancellationToken cancellationToken = default)
    {
        var clock = timeProvider ?? TimeProvider.System;
        using var timeout = new CancellationTokenSource(Timeout, clock);
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        using var handler = new SocketsHttpHandler { UseProxy = !relay.IsLoopback, AllowAutoRedirect = false, UseCookies = false };
        handler.SslOptions.RemoteCertificateValidationCallback = certificateValidation;
        using var client = new HttpClient(handler);
        try
        {
            // The first request establishes the TCP and TLS connection. Time only the second request, which takes exactly one round trip.
            using var warmUpResponse = await SendPingAsync(client, relay, linkedCancellation.Token).ConfigureAwait(false);
            var start = clock.GetTimestamp();
            using var timedResponse = await SendPingAsync(client, relay, linkedCancellation.Token).ConfigureAwait(false);
            return new RelayPingResult
            {
                Latency = clock.GetElapsedTime(start),
                StunPort = GetStunPort(timedResponse),
                QuicAddressPort = relay.Scheme == Uri.UriSchemeHttps ? RelayServerOptions.DefaultQuicAddressPort : null,
            };
        }
        catch (Exception failure) when (failure is HttpRequestException or SocketException) // HttpClient does not wrap an immediate reset
        {
            return new RelayPingResult { Failure = failure.Message };
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new RelayPingResult { Failure = $"no answer within {Timeout.TotalSeconds} s" };
        }
    }

    private static async ValueTask<HttpResponseMessage> SendPingAsync(HttpClient client, Uri relay, CancellationToken cancellationToken)
    {
        var response = await client.GetAsync(RelayUrl.GetPingUrl(relay), cancellationToken).ConfigureAwait(false);
        return response.EnsureSuccessStatusCode();
    }

    private static int? GetStunPort(HttpResponseMessage response) =>
        response.Headers.TryGetValues(RelayHttpService.StunPortHeader, out var values)
        && ushort.TryParse(values.First(), NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port > 0
            ? port
            : null;
}
