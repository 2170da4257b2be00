using System.Runtime.InteropServices;
using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>A received message, or the close notification that follows a connection's last message.</summary>
/// <param name="Connection">The source connection.</param>
/// <param name="Topic">The topic of the message.</param>
/// <param name="Message">The message, or null if the connection has closed.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct InboundGossip(GossipConnection Connection, TopicId Topic, GossipMessage? Message);
