namespace Mosaik.Hosting.Settings;

/// <summary>The checks of <c>AddMosaikCluster</c> that the setting <c>Allow</c> disables. The names are part of the configuration format.</summary>
[Flags]
internal enum Allowances
{
    None = 0,
    OpenNetwork = 1, // no network key
    NoQuorum = 2, // no Replicas setting
    NoPersistence = 4, // no data directory
    NoPeers = 8, // no way to find other replicas
    TemporaryDirectory = 16, // a data directory on a temporary file system
    NetworkDirectory = 32, // a data directory on a network file system
    NoSnapshots = 64, // a group whose log grows without bound
    EarlyReads = 128, // reads before a collection has loaded
    SharedValues = 256, // mutable values are not copied
    DevelopmentBackup = 512, // a remote backup store in Development
}
