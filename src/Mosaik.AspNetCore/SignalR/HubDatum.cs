using Mosaik.Primitives;
using PolyType;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>What a <see cref="HubDatum"/> is. The numbers travel.</summary>
internal enum HubDatumKind
{
    /// <summary>A message for all clients.</summary>
    All = 0,

    /// <summary>A message for the groups that the targets name.</summary>
    Groups = 1,

    /// <summary>The same for users.</summary>
    Users = 2,

    /// <summary>The same for connections.</summary>
    Connections = 3,

    /// <summary>A question: the targets are a connection, and the group that it shall join.</summary>
    Join = 4,

    /// <summary>The same for a group that it shall leave.</summary>
    Leave = 5,

    /// <summary>A question: the targets are a connection, and the id of the invocation that it shall answer.</summary>
    Invoke = 6,

    /// <summary>The answer to a question of the server that has the connection.</summary>
    Taken = 7,

    /// <summary>The answer of all other servers.</summary>
    Unknown = 8,

    /// <summary>What the client has answered to an invocation; without a payload it never will.</summary>
    Result = 9,

    /// <summary>The target is an invocation that nobody waits for any more.</summary>
    Withdraw = 10,
}

/// <summary>What one server tells the others of a hub. Another layout needs another name of the broadcast.</summary>
/// <param name="Kind">What it is.</param>
/// <param name="Targets">Whom it is about.</param>
/// <param name="Excluded">Connections that do not get the message.</param>
/// <param name="Payloads">The message in each hub protocol.</param>
/// <param name="Call">The number of a question, which its answers repeat.</param>
/// <param name="To">Of an answer: the server that has asked.</param>
[GenerateShape]
internal sealed partial record HubDatum(
    HubDatumKind Kind, IReadOnlyList<string> Targets, IReadOnlyList<string> Excluded, HubPayload[] Payloads, ulong Call = 0, PeerId? To = null);

/// <summary>A message as the clients of one hub protocol get it.</summary>
internal readonly record struct HubPayload(string Protocol, ReadOnlyMemory<byte> Bytes);
