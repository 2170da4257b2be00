using Mosaik.Backups.Protocol;

namespace Mosaik.Tests;

/// <summary>Looks up the value of <c>RestoreReplaces</c>, as an operator does with <c>mosaik backup list</c>, but without any virtual time.</summary>
internal static class LostCluster
{
    /// <summary>Returns options that take over the directory in <c>Backup</c>. The default source is that backup's latest state.</summary>
    public static NetworkOptions Restoring(this NetworkOptions options, string? source = null)
    {
        var root = new Uri(options.Backup ?? throw new ArgumentException("The options have no backup.", nameof(options))).LocalPath;
        var retired = Path.Combine(root, ClusterName.RetiredPrefix);
        var name = GetName(File.ReadAllBytes(Path.Combine(root, BackupNames.OwnerObject)), Directory.Exists(retired) ? Directory.GetFiles(retired).Length : 0);
        return options with { RestoreFrom = source ?? options.Backup, RestoreReplaces = name };
    }

    /// <summary>Returns the name in the objects of a store, or null if the store has no intact owner.</summary>
    public static string? FindName(IDictionary<string, byte[]> objects) => objects.TryGetValue(BackupNames.OwnerObject, out var owner)
        ? GetName(owner, objects.Keys.Count(static name => name.StartsWith(ClusterName.RetiredPrefix, StringComparison.Ordinal)))
        : null;

    private static string? GetName(byte[] ownerObject, int retiredCount) =>
        ObjectCodec.Plaintext.Decode(BackupNames.OwnerObject, ownerObject) is { } body && BackupOwner.Decode(body.Bytes.Span) is { } owner
            ? $"{new ClusterName(owner.Id, retiredCount + 1)}"
            : null;
}
