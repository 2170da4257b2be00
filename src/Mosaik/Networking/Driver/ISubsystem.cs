namespace Mosaik.Networking.Driver;

/// <summary>
/// A node component built on links, such as discovery, streams or groups. The network starts subsystems in order and stops them in reverse
/// order.
/// </summary>
/// <remarks>
/// Lifecycle: <see cref="StartAsync"/> → (the node accepts connections) → <see cref="OnOnline"/> → <see cref="LeaveAsync"/>, on all
/// subsystems concurrently → (the termination token is cancelled) → <see cref="IAsyncDisposable.DisposeAsync"/>. After a failed start or an
/// abort, only the last step runs. A driver reports a fatal error with <see cref="LocalNode.Fail"/>.
/// </remarks>
internal interface ISubsystem : IAsyncDisposable
{
    /// <summary>The name used in log messages.</summary>
    string Name { get; }

    /// <summary>
    /// Registers protocols with <see cref="LocalNode.Router"/> and starts loops. On return, the subsystem is ready for inbound requests.
    /// </summary>
    ValueTask StartAsync(CancellationToken cancellationToken) => default;

    /// <summary>Called when the node first comes online and may announce itself. Must not block.</summary>
    void OnOnline()
    {
    }

    /// <summary>Notifies peers that the node is leaving. Must apply its own timeout and honor the token.</summary>
    ValueTask LeaveAsync(CancellationToken cancellationToken) => default;
}
