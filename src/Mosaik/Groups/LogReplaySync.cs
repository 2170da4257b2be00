using System.Buffers.Binary;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Lets new and lagging members catch up by fetching the log from other members and replaying it. The log is never
/// compacted, so the state machine can always be rebuilt. Use it when the full history stays small enough to keep.
/// </summary>
/// <remarks>Both options and the state machine's type name are hashed into the group id, so all members must use the same values.</remarks>
public sealed record LogReplaySync : IStateSync
{
    private static readonly UniqueId BaseSignature = UniqueId.From("mosaik_log_replay_sync");

    /// <summary>Creates the log replay options for a state machine type.</summary>
    /// <param name="machine">
    /// The state machine's type. Its name, as computed by <see cref="WireNames"/>, becomes part of the group id.
    /// </param>
    public LogReplaySync(Type machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        MachineName = WireNames.Of(machine);
    }

    /// <summary>The number of log entries to fetch per request. The default is 2000.</summary>
    [AffectsGroupId]
    public int BatchSize { get; init; } = 2000;

    /// <summary>
    /// How long to wait for a response before asking another member. The default is 25 s. The value must be a multiple
    /// of 1 s.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan FetchTimeout { get; init; } = TimeSpan.FromSeconds(25);

    /// <inheritdoc/>
    public UniqueId Signature
    {
        get
        {
            Span<byte> number = stackalloc byte[sizeof(ulong)];
            BinaryPrimitives.WriteUInt64LittleEndian(number, (ulong)BatchSize);
            var id = BaseSignature.Derive(MachineName).Derive(number);
            BinaryPrimitives.WriteUInt64LittleEndian(number, (ulong)(FetchTimeout.Ticks / TimeSpan.TicksPerSecond));
            return id.Derive(number);
        }
    }

    /// <summary>The state machine's name, which is hashed into the configuration fingerprint (<see cref="Signature"/>).</summary>
    internal string MachineName { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(BatchSize, 1);
        OptionCheck.Require(
            FetchTimeout >= TimeSpan.FromSeconds(1) && FetchTimeout.Ticks % TimeSpan.TicksPerSecond == 0,
            nameof(FetchTimeout),
            "must be a multiple of 1 s, and at least 1 s");
    }
}
