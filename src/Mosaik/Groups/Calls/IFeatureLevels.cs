using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Versions a built-in state machine, so that a release can add commands, behavior or snapshot content that earlier releases would misread.
/// Each such change gets a new feature level (docs/protocol/groups.md#feature-levels). For a state machine that implements this interface,
/// the default command codec rejects unknown trailing fields instead of skipping them.
/// </summary>
internal interface IFeatureLevels<TCommand>
{
    /// <summary>The highest level that this release supports, from 1 to 255. The release must support all lower levels too.</summary>
    int MaxFeatureLevel { get; }

    /// <summary>
    /// The level that the leader activates without a request. The previous release must support that level, so that a rollback stays
    /// possible. A higher level is activated by its first use.
    /// </summary>
    int BaselineFeatureLevel => 1;

    /// <summary>
    /// Returns the feature level that a command requires. Until the group has activated that level, the command fails with
    /// <see cref="OfflineReason.UpgradePending"/>.
    /// </summary>
    int GetFeatureLevel(TCommand command) => 1;

    /// <summary>
    /// Returns the feature level that an encoded command requires. This runs for every write and decodes the command by default, so
    /// override it if the command's tag determines the level.
    /// </summary>
    int GetFeatureLevel(ReadOnlySpan<byte> command, IDatumCodec<TCommand> codec) => codec.TryDecode(command, out var decoded) ? GetFeatureLevel(decoded) : 1;
}
