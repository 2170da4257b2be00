namespace Mosaik.Groups.Driver;

/// <summary>A state machine that parses commands in the memory of the log, so that the group neither decodes nor copies them.</summary>
/// <remarks>Its group must not wrap commands, so it has no agreed time and no deduplication.</remarks>
internal interface IInPlaceMachine<TReply>
{
    /// <summary>Applies consecutive commands. Their memory never changes, so the state may keep it.</summary>
    void ApplyInPlace(ReadOnlySpan<ReadOnlyMemory<byte>> commands, Span<TReply> replies, in ApplyContext context);
}
