using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Networking.Protocol.Routers;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>Performs the I/O for a <see cref="PortMappingCore"/>: sends its requests to the router and passes back the responses.</summary>
internal sealed class RouterClient(PortMappingCore core, TimeProvider clock, Func<TimeSpan> getNow) : IDisposable
{
    private const int MaxDatagramLength = 2048;

    private Socket? _socket;
    private HttpClient? _http;

    /// <summary>Sends requests until the core has none due.</summary>
    public async Task ExchangeAsync(CancellationToken cancellationToken)
    {
        while (core.GetRequest(getNow()) is { } routerRequest)
        {
            using var timeout = new CancellationTokenSource(core.RequestTimeout, clock);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            try
            {
                await (routerRequest is RouterRequest.Http http
                    ? SendAsync(http, linked.Token)
                    : SendAsync((RouterRequest.Datagram)routerRequest, linked.Token)).ConfigureAwait(false);
            }
            catch (Exception e) when (e is SocketException or HttpRequestException or IOException or OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                core.OnNoResponse(getNow());
            }
        }
    }

    public void Dispose()
    {
        _socket?.Dispose();
        _http?.Dispose();
    }

    private async Task SendAsync(RouterRequest.Datagram routerRequest, CancellationToken cancellationToken)
    {
        _socket ??= new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        if (!_socket.IsBound)
        {
            // Routers require requests to come from the address being mapped. Without this option, the OS could send multicast requests
            // from another interface.
            var localAddress = core.Target.InternalEndPoint.Address;
            _socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, localAddress.GetAddressBytes());
            _socket.Bind(new IPEndPoint(localAddress, 0));
        }

        foreach (var destination in routerRequest.Destinations)
            await _socket.SendToAsync(routerRequest.Bytes, destination, cancellationToken).ConfigureAwait(false);
        var buffer = new byte[MaxDatagramLength];
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                var result = await _socket.ReceiveFromAsync(buffer, new IPEndPoint(IPAddress.Any, 0), cancellationToken).ConfigureAwait(false);
                if (core.OnDatagram(getNow(), (IPEndPoint)result.RemoteEndPoint, buffer.AsSpan(0, result.ReceivedBytes)))
                    return;
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.ConnectionReset or SocketError.MessageSize)
            {
                // Windows reports a closed port or an oversized datagram this way. The response may still arrive.
            }
        }
    }

    private async Task SendAsync(RouterRequest.Http routerRequest, CancellationToken cancellationToken)
    {
        _http ??= new HttpClient(
            new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false, UseCookies = false, ActivityHeadersPropagator = null })
        {
            MaxResponseContentBufferSize = Upnp.MaxResponseLength,
        };
        using var request = new HttpRequestMessage(routerRequest.SoapAction is null ? HttpMethod.Get : HttpMethod.Post, routerRequest.Url);
        request.Headers.ConnectionClose = true;
        if (routerRequest.SoapAction is not null)
        {
            request.Headers.Add("SOAPAction", routerRequest.SoapAction);
            request.Content = new StringContent(routerRequest.Body, Encoding.UTF8, "text/xml");
        }

        using var response = await _http.SendAsync(request, cancellationToken).ConfigureAwait(false);
        // Read bytes, because some routers declare unknown character sets.
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false);
        core.OnHttpResponse(getNow(), (int)response.StatusCode, Encoding.UTF8.GetString(body));
    }
}
