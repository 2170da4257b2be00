using System.Globalization;
using System.Net;
using Mosaik.Mainline.Protocol;
using Mosaik.Quic;

namespace Mosaik.Mainline;

/// <summary>Settings of a <see cref="Driver.DhtNode"/>.</summary>
internal sealed record DhtOptions
{
    /// <summary>
    /// The nodes to query first, as <c>host:port</c>. If the list is empty, this node stays silent until another node queries it.
    /// </summary>
    public IReadOnlyList<string> BootstrapNodes { get; init; } = [];

    /// <summary>Whether the string has the form <c>host:port</c>, with a DNS name or an IPv4 address.</summary>
    public static bool IsHostAndPort(string? text)
    {
        const int MaxHostLength = 255;
        var colon = text?.LastIndexOf(':') ?? -1;
        return colon is > 0 and <= MaxHostLength
            && ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port > 0
            && Uri.CheckHostName(text![..colon]) is UriHostNameType.Dns or UriHostNameType.IPv4; // not null: it contains a colon
    }

    /// <summary>The local IPv4 endpoint to bind the socket to.</summary>
    public IPEndPoint BindEndPoint { get; init; } = new(IPAddress.Any, 0);

    public DhtSettings Settings { get; init; } = new();

    /// <summary>Creates the socket. If null, an operating system UDP socket is used.</summary>
    public Func<IPEndPoint, IDatagramSocket>? SocketFactory { get; init; }

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The scheduler that runs the node's loop.</summary>
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    public RandomSource Random { get; init; } = RandomSource.Cryptographic;
}
