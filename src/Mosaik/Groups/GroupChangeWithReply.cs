namespace Mosaik.Groups;

/// <summary>An item in the change feed of a group whose state machine replies to commands: an applied command with its reply, or a gap.</summary>
/// <typeparam name="TCommand">The type of the commands.</typeparam>
/// <typeparam name="TReply">The type of the replies.</typeparam>
public sealed class GroupChange<TCommand, TReply> : GroupChange<TCommand>
{
    private readonly object? _reply;

    internal GroupChange(GroupCheckpoint checkpoint, bool isGap, TCommand? command, object? reply)
        : base(checkpoint, isGap, command) => _reply = reply;

    /// <summary>
    /// Gets the reply that the state machine produced on this member. All readers and the command's caller share this object, so do not
    /// modify it.
    /// </summary>
    /// <exception cref="InvalidOperationException">The item is a gap.</exception>
    public TReply Reply => IsGap ? throw CreateGapError() : (TReply)_reply!; // the state machine's replies are always TReply
}
