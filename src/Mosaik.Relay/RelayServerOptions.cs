using System.Net;
using Microsoft.Extensions.Logging;

namespace Mosaik.Relay;

/// <summary>Options for a <see cref="RelayServer"/>.</summary>
public sealed record RelayServerOptions
{
    /// <summary>The default TCP port of a relay.</summary>
    public const int DefaultPort = 3340;

    /// <summary>The standard UDP port for STUN (RFC 8489).</summary>
    public const int DefaultAddressPort = 3478;

    /// <summary>
    /// The UDP port that nodes built on the Rust library iroh use for QUIC address discovery, regardless of the relay's TCP port.
    /// </summary>
    public const int DefaultQuicAddressPort = 7842;

    /// <summary>The endpoints to listen on. The default is port 3340 on all addresses of the host.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; init; } = [new(IPAddress.IPv6Any, DefaultPort)];

    /// <summary>
    /// The path of a PEM file with the certificate chain. The file is reloaded when it changes. Null (the default)
    /// serves plain HTTP, for use behind a proxy or in a private network.
    /// </summary>
    public string? CertificateFile { get; init; }

    /// <summary>
    /// The path of a PEM file with the private key, or null (the default) if the key is in
    /// <see cref="CertificateFile"/>.
    /// </summary>
    public string? KeyFile { get; init; }

    /// <summary>
    /// The ids of the nodes that may use the relay, each as 64 hexadecimal digits. Null (the default) allows all nodes.
    /// </summary>
    public IReadOnlyCollection<string>? AllowedPeers { get; init; }

    /// <summary>
    /// The token that nodes must present to use the relay. Null (the default) requires no token. If
    /// <see cref="AllowedPeers"/> is also set, a node must pass both checks.
    /// </summary>
    public string? AccessToken { get; init; }

    /// <summary>
    /// The UDP port of the STUN service, which reports public addresses to clients. It is bound on the addresses in
    /// <see cref="Listen"/>. The default is 3478. Null disables the service.
    /// </summary>
    public int? AddressPort { get; init; } = DefaultAddressPort;

    /// <summary>
    /// The UDP port for QUIC address discovery, which iroh nodes use to learn their public address. It is bound on the
    /// addresses in <see cref="Listen"/>. The default is 7842. Null disables it.
    /// </summary>
    /// <remarks>
    /// The relay answers address discovery requests only if <see cref="CertificateFile"/> is set. Otherwise it rejects them immediately,
    /// because ignoring them would delay an iroh node's startup by 3 s. The relay still starts if another program uses the port.
    /// </remarks>
    public int? QuicAddressPort { get; init; } = DefaultQuicAddressPort;

    /// <summary>The maximum number of connections. The default is 10,000.</summary>
    public int MaxConnections { get; init; } = 10_000;

    /// <summary>
    /// The maximum number of connections from one IPv4 address or one IPv6 /64 prefix. The default is 64. Connections
    /// from the relay's own host, where a proxy may run, are exempt.
    /// </summary>
    public int MaxConnectionsPerAddress { get; init; } = 64;

    /// <summary>
    /// The maximum number of bytes that one node may send per second. It must be at least 65,536. Null (the default)
    /// means no limit.
    /// </summary>
    public int? MaxBytesPerSecond { get; init; }

    /// <summary>The source of time and timers. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The factory for the relay's loggers. Null (the default) disables logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Returns a string with the listening endpoints. It never includes the access token.</summary>
    public override string ToString() => $"{nameof(RelayServerOptions)} {{ {nameof(Listen)} = {string.Join(", ", Listen)} }}";
}
