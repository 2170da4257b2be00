using Mosaik.Primitives;
using PolyType;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>The kind of a <see cref="HubDatum"/>. The numeric values are part of the wire format.</summary>
internal enum HubDatumKind
{
    /// <summary>A message for all clients.</summary>
    All = 0,

    /// <summary>A message for the target groups.</summary>
    Groups = 1,

    /// <summary>A message for the target users.</summary>
    Users = 2,

    /// <summary>A message for the target connections.</summary>
    Connections = 3,

    /// <summary>A request to add a connection to a group. The targets are the connection and the group.</summary>
    Join = 4,

    /// <summary>A request to remove a connection from a group. The targets are the connection and the group.</summary>
    Leave = 5,

    /// <summary>A request to invoke a client method. The targets are the connection and the invocation id.</summary>
    Invoke = 6,

    /// <summary>The response of the server that has the connection and has accepted the request.</summary>
    Taken = 7,

    /// <summary>The response of a server that does not have the connection.</summary>
    Unknown = 8,

    /// <summary>The client's result of an invocation. No payload means that there will be no result.</summary>
    Result = 9,

    /// <summary>Cancels an invocation. The target is the invocation id.</summary>
    Withdraw = 10,
}

/// <summary>A backplane message between the servers of a hub. Changing the layout requires a new broadcast name.</summary>
/// <param name="Kind">The kind of message.</param>
/// <param name="Targets">The recipients or arguments, depending on the kind.</param>
/// <param name="Excluded">Connections that do not get the message.</param>
/// <param name="Payloads">The message in each hub protocol.</param>
/// <param name="Call">The request id, which responses echo.</param>
/// <param name="To">In a response, the server that sent the request.</param>
[GenerateShape]
internal sealed partial record HubDatum(
    HubDatumKind Kind, IReadOnlyList<string> Targets, IReadOnlyList<string> Excluded, HubPayload[] Payloads, ulong Call = 0, PeerId? To = null);

/// <summary>A client message, serialized in one hub protocol.</summary>
internal readonly record struct HubPayload(string Protocol, ReadOnlyMemory<byte> Bytes);
