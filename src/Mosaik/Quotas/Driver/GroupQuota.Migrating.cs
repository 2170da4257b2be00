namespace Mosaik.Quotas.Driver;

// Lets a migration check its converted state before the group has that state.
internal sealed partial class GroupQuota
{
    public string? CheckStateSize(long stateBytes, long snapshotBytes) => DescribeShortage(Size with { Memory = stateBytes, SnapshotBytes = snapshotBytes });
}
