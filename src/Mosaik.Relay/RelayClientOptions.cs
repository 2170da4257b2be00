using System.Net.Security;
using System.Net.WebSockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic;

namespace Mosaik.Relay;

/// <summary>Settings of a <see cref="RelayClient"/>.</summary>
internal sealed record RelayClientOptions
{
    /// <summary>The relay's <c>http</c> or <c>https</c> URL. The path is ignored.</summary>
    public required Uri Relay { get; init; }

    /// <summary>The node's identity: a 32-byte Ed25519 seed.</summary>
    public required ReadOnlyMemory<byte> IdentitySeed { get; init; }

    /// <summary>The access token for a private relay, or null if the relay requires none.</summary>
    public string? AccessToken { get; init; }

    /// <summary>Validates the relay's certificate. Null uses the system trust store.</summary>
    public RemoteCertificateValidationCallback? CertificateValidation { get; init; }

    /// <summary>Opens the connection, before authentication. Null uses a WebSocket over TCP.</summary>
    public Func<RelayClientOptions, CancellationToken, ValueTask<WebSocket>>? OpenSocket { get; init; }

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The scheduler that runs the client's loops.</summary>
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    public RandomSource Random { get; init; } = RandomSource.Cryptographic;

    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Returns only the relay URL, to keep the token out of logs.</summary>
    public override string ToString() => Relay.ToString();
}
