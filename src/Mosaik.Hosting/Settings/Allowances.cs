namespace Mosaik.Hosting.Settings;

/// <summary>The checks of <c>AddMosaikCluster</c> that the setting <c>Allow</c> disables. The names are part of the configuration format.</summary>
[Flags]
internal enum Allowances
{
    None = 0,
    OpenNetwork = 1,
    NoQuorum = 2,
    NoPersistence = 4,
    NoPeers = 8,
    TemporaryDirectory = 16,
    NetworkDirectory = 32,
    NoSnapshots = 64,
    EarlyReads = 128,
    SharedValues = 256,
    DevelopmentBackup = 512,
}
