namespace Mosaik;

/// <summary>
/// Specifies where a node looks for other nodes that have the same network name. Pass a value to <c>Network.StartAsync</c> in place of the
/// options, or assign it to <see cref="NetworkOptions.Reach"/>.
/// </summary>
public enum Reach
{
    /// <summary>
    /// The node uses only the seed nodes and the discovery methods that its other options name. This is the default. A node without any
    /// network or storage settings behaves as with <see cref="ThisMachine"/>.
    /// </summary>
    Configured,

    /// <summary>
    /// The node finds the nodes that the same user runs on this machine, through files in that user's home directory. It listens only on
    /// 127.0.0.1 and contacts no other host. Without a <see cref="NetworkOptions.Key"/>, it uses a key that only this user can read.
    /// </summary>
    ThisMachine,

    /// <summary>
    /// The node finds the nodes on the local network through multicast DNS (<see cref="NetworkOptions.Mdns"/>), and the same user's nodes on
    /// this machine even without a network. The node needs a <see cref="NetworkOptions.Key"/>.
    /// </summary>
    LocalNetwork,

    /// <summary>
    /// The node finds nodes anywhere through the public DHT and relays, unless <see cref="NetworkOptions.DhtNodes"/> and
    /// <see cref="NetworkOptions.Relay"/> name others. The node needs a <see cref="NetworkOptions.Key"/>.
    /// </summary>
    Internet,
}
