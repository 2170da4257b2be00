using Mosaik.Discovery;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The authenticated connection between this node and another member of a group. This handle is thread-safe and does
/// not control the lifetime of the connection.
/// </summary>
public sealed class Bond
{
    internal Bond(BondConnection connection, UniqueId id) => (Connection, Id) = (connection, id);

    /// <summary>Gets the unique id of the bond, which is the same on both ends.</summary>
    public UniqueId Id { get; }

    /// <summary>Gets the id of the remote member.</summary>
    public PeerId PeerId => Connection.PeerId;

    /// <summary>Gets the latest known peer entry of the remote member.</summary>
    public PeerEntry Peer => Connection.Peer.Entry;

    /// <summary>
    /// Gets whether both ends support the .NET protocol extensions. This is false for members that run the Rust implementation of mosaik.
    /// </summary>
    public bool IsExtended => Connection.SupportsExtensions;

    /// <summary>Gets the smoothed round-trip time, or null if it is unknown.</summary>
    public TimeSpan? Rtt => Connection.Rtt;

    /// <summary>Gets whether the bond is closed.</summary>
    public bool IsTerminated => Connection.CloseCompletion.IsCompleted;

    /// <summary>Gets a task that completes with the close code when the bond closes.</summary>
    public Task<CloseCode> Terminated => Connection.CloseCompletion.SharedTask;

    internal BondConnection Connection { get; }

    /// <summary>Closes the bond. The two nodes reconnect as long as both are members of the group.</summary>
    /// <param name="code">The close code.</param>
    /// <returns>A task that completes when the bond is closed.</returns>
    public async ValueTask CloseAsync(CloseCode code)
    {
        Connection.Close(code);
        await Connection.CloseCompletion.WaitAsync().ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public override string ToString() => $"{PeerId:S}";
}
