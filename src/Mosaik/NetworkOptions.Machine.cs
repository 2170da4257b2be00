namespace Mosaik;

/// <content>Selects the machine directory (docs/protocol/machine-directory.md).</content>
public sealed partial record NetworkOptions
{
    /// <summary>Whether the node stores its groups in the directory that all processes of its user on this machine share.</summary>
    internal bool UsesMachineDirectory => (Reach == Reach.ThisMachine || Disk.MachineRoot is not null)
        && this is { Replicas: null, DataDirectory: null, Disk.Disk: null, RustCompatible: false } && !Allow.HasFlag(Allowances.NoPersistence);
}
