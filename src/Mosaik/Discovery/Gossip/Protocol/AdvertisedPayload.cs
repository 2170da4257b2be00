using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>An item of an IHave message: a payload that can be requested from the sender.</summary>
/// <param name="Id">The payload's message id.</param>
/// <param name="Round">The payload's hop count, including the hop to this node.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AdvertisedPayload(MessageId Id, ushort Round);
