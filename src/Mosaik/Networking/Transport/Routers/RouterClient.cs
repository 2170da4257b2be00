using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Networking.Protocol.Routers;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>Performs the I/O for a <see cref="PortMappingCore"/>: sends its requests to the router and passes back the responses.</summary>
internal sealed class RouterClient(PortMappingCore core, TimeProvider clock, Func<TimeSpan> now) : IDisposable
{
    private const int MaxDatagramLength = 2048;

    private Socket? _socket;
    private HttpClient? _web;

    /// <summary>Sends requests until the core has none due.</summary>
    public async Task ExchangeAsync(CancellationToken stop)
    {
        while (core.Ask(now()) is { } question)
        {
            using var time = new CancellationTokenSource(core.Patience, clock);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(time.Token, stop);
            try
            {
                await (question is RouterQuestion.Web web
                    ? AskAsync(web, either.Token)
                    : AskAsync((RouterQuestion.Datagram)question, either.Token)).ConfigureAwait(false);
            }
            catch (Exception e) when (e is SocketException or HttpRequestException or IOException or OperationCanceledException)
            {
                stop.ThrowIfCancellationRequested();
                core.OnSilence(now());
            }
        }
    }

    public void Dispose()
    {
        _socket?.Dispose();
        _web?.Dispose();
    }

    private async Task AskAsync(RouterQuestion.Datagram question, CancellationToken stop)
    {
        _socket ??= new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        if (!_socket.IsBound)
        {
            // Routers require requests to come from the address being mapped. Without this option, the OS would pick the multicast
            // interface.
            _socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, core.Place.Inside.Address.GetAddressBytes());
            _socket.Bind(new IPEndPoint(core.Place.Inside.Address, 0));
        }

        foreach (var to in question.To)
            await _socket.SendToAsync(question.Bytes, to, stop).ConfigureAwait(false);
        var buffer = new byte[MaxDatagramLength];
        while (true)
        {
            stop.ThrowIfCancellationRequested();
            try
            {
                var came = await _socket.ReceiveFromAsync(buffer, new IPEndPoint(IPAddress.Any, 0), stop).ConfigureAwait(false);
                if (core.OnDatagram(now(), (IPEndPoint)came.RemoteEndPoint, buffer.AsSpan(0, came.ReceivedBytes)))
                    return;
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.ConnectionReset or SocketError.MessageSize)
            {
                // Windows reports a closed port or an oversized datagram this way. The response may still arrive.
            }
        }
    }

    private async Task AskAsync(RouterQuestion.Web question, CancellationToken stop)
    {
        _web ??= new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false, UseCookies = false, ActivityHeadersPropagator = null })
        {
            MaxResponseContentBufferSize = Upnp.MaxAnswerLength,
        };
        using var request = new HttpRequestMessage(question.Action is null ? HttpMethod.Get : HttpMethod.Post, question.Url);
        request.Headers.ConnectionClose = true;
        if (question.Action is not null)
        {
            request.Headers.Add("SOAPAction", question.Action);
            request.Content = new StringContent(question.Body, Encoding.UTF8, "text/xml");
        }

        using var response = await _web.SendAsync(request, stop).ConfigureAwait(false);
        // Read bytes, because some routers declare unknown character sets.
        var body = await response.Content.ReadAsByteArrayAsync(stop).ConfigureAwait(false);
        core.OnWebAnswer(now(), (int)response.StatusCode, Encoding.UTF8.GetString(body));
    }
}
