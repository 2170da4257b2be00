namespace Mosaik.Groups;

/// <summary>An item in the change feed of a group: an applied command, or a gap.</summary>
/// <typeparam name="TCommand">The type of the commands.</typeparam>
public class GroupChange<TCommand>
{
    private readonly TCommand? _command;

    internal GroupChange(GroupCheckpoint checkpoint, bool isGap, TCommand? command) => (Checkpoint, IsGap, _command) = (checkpoint, isGap, command);

    /// <summary>
    /// Gets whether the feed could not continue from the reader's position. Either this member does not have the commands that follow it,
    /// or a rollback or restore has discarded commands that the reader has received. The feed continues after <see cref="Index"/>, with the
    /// oldest command that this member retains. After a rollback or restore, it can therefore repeat commands and reuse indexes.
    /// </summary>
    public bool IsGap { get; }

    /// <summary>
    /// Gets the log index of the command or, for a gap, the index after which the feed continues. Indexes increase between gaps, but are
    /// not consecutive, because some log entries hold no command.
    /// </summary>
    public LogIndex Index => Checkpoint.Position.Index;

    /// <summary>Gets the command as it was submitted. Each reader receives its own copy.</summary>
    /// <exception cref="InvalidOperationException">The item is a gap.</exception>
    public TCommand Command => IsGap ? throw CreateGapError() : _command!; // only a gap has no command

    /// <summary>Gets the checkpoint from which to resume once this item has been processed.</summary>
    public GroupCheckpoint Checkpoint { get; }

    /// <summary>Returns the index, and the command unless the item is a gap.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => IsGap ? $"Gap, continuing after {Index}" : $"{Index}: {_command}";

    private protected InvalidOperationException CreateGapError() => new(
        $"The group's change feed has a gap, and continues after index {Index}: this member does not have the commands after the reader's "
            + $"position, or that position was rolled back. Check {nameof(IsGap)} first, and recover from a gap by querying the state.");
}
