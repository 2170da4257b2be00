namespace Mosaik;

/// <summary>
/// The risks that a node accepts deliberately (<see cref="NetworkOptions.Allow"/>, or <c>Mosaik:Allow</c> in the configuration). Each flag
/// disables one check of the safe defaults.
/// </summary>
[Flags]
public enum Allowances
{
    /// <summary>All checks apply.</summary>
    None = 0,

    /// <summary>The node may run without a network key.</summary>
    OpenNetwork = 1,

    /// <summary>The node may run without <see cref="NetworkOptions.Replicas"/>. Its objects then default to <c>Safety.Available</c>, which can lose writes.</summary>
    NoQuorum = 2,

    /// <summary>The node may run without a data directory. Without other settings, it is a single node that keeps its data in memory, as a test needs.</summary>
    NoPersistence = 4,

    /// <summary>The node may run without a way to find peers, and does not warn about that.</summary>
    NoPeers = 8,

    /// <summary>The data directory and the backup may be on a temporary file system, such as overlayfs or tmpfs, and the backup may be in the data directory.</summary>
    TemporaryDirectory = 16,

    /// <summary>The data directory may be on a network file system, such as NFS or SMB.</summary>
    NetworkDirectory = 32,

    /// <summary>A state machine may lack snapshots, and the node does not warn that its log grows without bound.</summary>
    NoSnapshots = 64,

    /// <summary>A local read may return incomplete data before its collection has been online.</summary>
    EarlyReads = 128,

    /// <summary>Local reads return shared objects instead of copies. The application must not modify them.</summary>
    SharedValues = 256,

    /// <summary>A host in the Development environment may write to a remote backup store.</summary>
    DevelopmentBackup = 512,
}
