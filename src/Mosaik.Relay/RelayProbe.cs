using System.Globalization;
using System.Net.Security;
using Mosaik.Relay.Driver;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay;

/// <summary>Asks relays how far away they are.</summary>
internal static class RelayProbe
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    /// <summary>Measures the way to a relay and back. A relay that does not answer is no error, but a result.</summary>
    /// <param name="relay">An <c>http</c> or <c>https</c> URL, of which the path does not matter.</param>
    /// <param name="timeProvider">The clock; null = that of the system.</param>
    /// <param name="certificateValidation">Judges the relay's certificate; null = by the trusted authorities of the system.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    public static async ValueTask<RelayPing> PingAsync(
        Uri relay,
        TimeProvider? timeProvider = null,
        RemoteCertificateValidationCallback? certificateValidation = null,
        CancellationToken cancellationToken = default)
    {
        var clock = timeProvider ?? TimeProvider.System;
        using var timeout = new CancellationTokenSource(Timeout, clock);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        using var handler = new SocketsHttpHandler { UseProxy = !relay.IsLoopback, AllowAutoRedirect = false, UseCookies = false };
        handler.SslOptions.RemoteCertificateValidationCallback = certificateValidation;
        using var client = new HttpClient(handler);
        try
        {
            // The first request opens the connection. The second one takes a single round trip, whether there is TLS or not.
            using var first = await AskAsync(client, relay, end.Token).ConfigureAwait(false);
            var start = clock.GetTimestamp();
            using var second = await AskAsync(client, relay, end.Token).ConfigureAwait(false);
            return new RelayPing
            {
                Latency = clock.GetElapsedTime(start),
                AddressPort = PortOf(second),
                QuicAddressPort = relay.Scheme == Uri.UriSchemeHttps ? RelayServerOptions.DefaultQuicAddressPort : null,
            };
        }
        catch (HttpRequestException failure)
        {
            return new RelayPing { Failure = failure.Message };
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new RelayPing { Failure = $"no answer within {Timeout.TotalSeconds} s" };
        }
    }

    private static async ValueTask<HttpResponseMessage> AskAsync(HttpClient client, Uri relay, CancellationToken cancellationToken)
    {
        var response = await client.GetAsync(RelayUrl.PingOf(relay), cancellationToken).ConfigureAwait(false);
        return response.EnsureSuccessStatusCode();
    }

    private static int? PortOf(HttpResponseMessage response) =>
        response.Headers.TryGetValues(RelayHttpService.AddressPortHeader, out var values)
        && ushort.TryParse(values.First(), NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port > 0
            ? port
            : null;
}
