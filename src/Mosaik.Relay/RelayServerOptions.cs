using System.ComponentModel;
using System.Net;
using Microsoft.Extensions.Logging;

namespace Mosaik.Relay;

/// <summary>Settings of a <see cref="RelayServer"/>.</summary>
public sealed record RelayServerOptions
{
    /// <summary>The TCP port of relays without a port of their own choice.</summary>
    public const int DefaultPort = 3340;

    /// <summary>The UDP port of STUN (RFC 8489).</summary>
    public const int DefaultAddressPort = 3478;

    /// <summary>The UDP port where nodes of iroh ask, whatever the port of the relay is.</summary>
    public const int DefaultQuicAddressPort = 7842;

    /// <summary>Where the relay listens; all addresses of the machine and port 3340 by default.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; init; } = [new(IPAddress.IPv6Any, DefaultPort)];

    /// <summary>
    /// A PEM file with the certificate and those of its authorities; null for plain HTTP, behind a proxy or in a network of one's own.
    /// It is read again when it has changed.
    /// </summary>
    public string? CertificateFile { get; init; }

    /// <summary>A PEM file with the private key; null if the key stands in <see cref="CertificateFile"/>.</summary>
    public string? KeyFile { get; init; }

    /// <summary>The ids of the nodes that may use the relay, 64 hexadecimal digits each; null for all.</summary>
    public IReadOnlyCollection<string>? AllowedPeers { get; init; }

    /// <summary>What nodes have to know to use the relay; null for nothing. With <see cref="AllowedPeers"/> both are asked for.</summary>
    public string? AccessToken { get; init; }

    /// <summary>The UDP port where the relay tells programs their public addresses (STUN), on the addresses of <see cref="Listen"/>; null for none.</summary>
    public int? AddressPort { get; init; } = DefaultAddressPort;

    /// <summary>
    /// The UDP port where nodes of iroh ask for their public address by QUIC, on the addresses of <see cref="Listen"/>. With a
    /// <see cref="CertificateFile"/> they are told; without one they are refused at once, since nodes that hear nothing begin 3 s late. Another
    /// program may have the port instead. Null: it is not opened.
    /// </summary>
    public int? QuicAddressPort { get; init; } = DefaultQuicAddressPort;

    /// <summary>How many connections the relay takes.</summary>
    public int MaxConnections { get; init; } = 10_000;

    /// <summary>
    /// How many of them may come from one IPv4 address, or one IPv6 network of 64 bits. Those of the relay's own machine, where a proxy
    /// may run, are not limited.
    /// </summary>
    public int MaxConnectionsPerAddress { get; init; } = 64;

    /// <summary>How many bytes a node may send per second, at least 65,536; null for any number.</summary>
    public int? MaxBytesPerSecond { get; init; }

    /// <summary>The clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Where messages go; null for nowhere.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>The former name of <see cref="DefaultQuicAddressPort"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public const int DefaultRefusalPort = DefaultQuicAddressPort;

    /// <summary>The former name of <see cref="QuicAddressPort"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int? RefusalPort { get => QuicAddressPort; init => QuicAddressPort = value; }

    /// <summary>Where it listens, and never the token.</summary>
    public override string ToString() => $"{nameof(RelayServerOptions)} {{ {nameof(Listen)} = {string.Join(", ", Listen)} }}";
}
