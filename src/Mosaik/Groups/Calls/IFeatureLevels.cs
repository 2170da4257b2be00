using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Lets a built-in state machine gain commands, behavior or snapshot content that earlier releases would misread
/// (docs/protocol/groups.md#feature-levels). Its default command codec rejects appended fields instead of skipping them.
/// </summary>
internal interface IFeatureLevels<TCommand>
{
    /// <summary>The highest level that this release supports, from 1 to 255. The release must support all lower levels too.</summary>
    int MaxFeatureLevel { get; }

    /// <summary>The level that a command needs. Until it is active, the command fails with <see cref="OfflineReason.UpgradePending"/>.</summary>
    int GetFeatureLevel(TCommand command) => 1;

    /// <summary>The level of an encoded command. Every write asks for it, so implement this method if the tag is enough.</summary>
    int GetFeatureLevel(ReadOnlySpan<byte> command, IDatumCodec<TCommand> codec) => codec.TryDecode(command, out var decoded) ? GetFeatureLevel(decoded) : 1;
}
