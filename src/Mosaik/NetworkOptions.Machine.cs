using Mosaik.Storage.Driver;

namespace Mosaik;

/// <content>Selects the machine directory (docs/protocol/machine-directory.md).</content>
public sealed partial record NetworkOptions
{
    /// <summary>Whether the node stores its groups in the directory that all processes of its user on this machine share.</summary>
    internal bool UsesMachineDirectory => this is { Replicas: null, DataDirectory: null, Disk.Disk: null }
        && (Disk.MachineRoot is not null
            || (this is { Reach: Reach.ThisMachine, RustCompatible: false, Origin.Deployment: null } && !Allow.HasFlag(Allowances.NoPersistence)));

    /// <summary>The parent of the machine directories. A test that moves the rendezvous directory also moves the data.</summary>
    internal string MachineLocation => RendezvousLocation is { } location ? Path.Combine(location, "data") : MachineDirectory.DefaultLocation;
}
