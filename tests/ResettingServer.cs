using System.Net;
using System.Net.Sockets;

namespace Mosaik.Tests;

/// <summary>
/// A TCP server that resets each connection as soon as it has accepted it, like a load balancer without a backend. If the reset arrives before
/// <see cref="HttpClient"/> has read the remote address, the client throws a <see cref="SocketException"/> instead of an <see cref="HttpRequestException"/>.
/// </summary>
internal sealed class ResettingServer : IDisposable
{
    /// <summary>About one request in fifty meets that race, so a test repeats its request this often.</summary>
    public const int Attempts = 500;

    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    public ResettingServer()
    {
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen();
        Url = new($"http://{_listener.LocalEndPoint}/");
        new Thread(ResetConnections) { IsBackground = true }.Start();
    }

    public Uri Url { get; }

    public void Dispose() => _listener.Dispose();

    private void ResetConnections()
    {
        try
        {
            while (true)
            {
                using var connection = _listener.Accept();
                connection.LingerState = new(enable: true, seconds: 0);
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The test has ended.
        }
    }
}
