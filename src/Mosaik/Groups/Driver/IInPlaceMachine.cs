namespace Mosaik.Groups.Driver;

/// <summary>
/// A state machine that reads encoded commands directly from the log's memory, so that the group neither decodes nor copies them.
/// </summary>
internal interface IInPlaceMachine<TReply>
{
    /// <summary>Applies consecutive commands. The command buffers are immutable, so the state machine may keep references to them.</summary>
    void ApplyInPlace(ReadOnlySpan<ReadOnlyMemory<byte>> commands, Span<TReply> replies, in ApplyContext context);
}
