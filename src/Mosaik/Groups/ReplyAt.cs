using System.Runtime.InteropServices;

namespace Mosaik.Groups;

/// <summary>
/// The state machine's reply to a command and the command's log index. It converts implicitly to the reply.
/// </summary>
/// <param name="Reply">The reply.</param>
/// <param name="Index">The command's index in the log.</param>
/// <typeparam name="TReply">The type of the reply.</typeparam>
[StructLayout(LayoutKind.Auto)]
public readonly record struct ReplyAt<TReply>(TReply Reply, LogIndex Index)
{
    /// <summary>Returns the state machine's reply.</summary>
    /// <returns>The same as <see cref="Reply"/>.</returns>
    public TReply ToTReply() => Reply;

    /// <summary>Returns the string representation of the reply.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Reply?.ToString() ?? "";

    /// <summary>Converts to the state machine's reply.</summary>
    /// <param name="value">The reply with its log index.</param>
    public static implicit operator TReply(ReplyAt<TReply> value) => value.Reply;
}
