using System.Net;

namespace Mosaik.Mdns.Driver;

/// <summary>Multicast I/O on the host's network interfaces. Tests use an in-memory implementation.</summary>
internal interface IMulticastTransport : IAsyncDisposable
{
    /// <summary>Starts receiving.</summary>
    /// <param name="onReceived">Called for each datagram, on any thread.</param>
    /// <param name="onInterfacesChanged">
    /// Called on any thread when the network interfaces may have changed, so that <see cref="JoinGroups"/> should be called again.
    /// </param>
    void Start(Action<MulticastDatagram> onReceived, Action onInterfacesChanged);

    /// <summary>Joins the mDNS multicast groups on every interface that supports it.</summary>
    /// <returns>The usable interfaces.</returns>
    /// <exception cref="System.Net.Sockets.SocketException">No socket can be opened.</exception>
    /// <exception cref="System.Net.NetworkInformation.NetworkInformationException">The interfaces cannot be enumerated.</exception>
    IReadOnlyList<MulticastInterface> JoinGroups();

    /// <summary>Returns the addresses that an interface had at the last <see cref="JoinGroups"/>.</summary>
    IReadOnlyCollection<IPAddress> GetAddresses(int networkInterface) => [];

    /// <summary>Sends a message to the multicast group. Send errors are treated as packet loss.</summary>
    void Send(int networkInterface, bool overIpv6, ReadOnlySpan<byte> message);
}
