namespace Mosaik.Discovery;

/// <summary>
/// The record layout that nodes use to find each other in the Mainline DHT (<see cref="NetworkOptions.DhtNodes"/>). All
/// nodes of a network must use the same scheme.
/// </summary>
public enum DhtScheme
{
    /// <summary>The network uses one shared record, which lists up to 12 nodes. This is the default.</summary>
    SharedRecord,

    /// <summary>
    /// The network uses 16 records with one node each, as Rust <c>mosaik</c> 0.3.18 does. Use this scheme in networks
    /// that have both .NET and Rust nodes.
    /// </summary>
    SlotChain,
}
