using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Networking;

namespace Mosaik;

/// <summary>
/// The safe defaults of <c>AddMosaikCluster</c> and <see cref="NetworkOptions.SafeDefaults"/> (docs/guides/hosting.md#safe-defaults): finds the
/// settings without which a cluster would be open to attackers or could lose data.
/// </summary>
/// <remarks>
/// Each requirement has an allowance: a flag in <see cref="NetworkOptions.Allow"/> that accepts the risk. For a hosted node, the messages
/// name the keys of its configuration section instead of properties.
/// </remarks>
internal sealed class ClusterRequirements(NetworkOptions options, bool isHosted, bool isDevelopment, string section = "Mosaik")
{
    private readonly string _prefix = isHosted ? $"{section}:" : $"{nameof(NetworkOptions)}.";
    private readonly string? _fileSystem = isDevelopment || options.DataDirectory is null ? null : FindFileSystem(options.DataDirectory);
    private readonly (string Text, bool HasBackup)? _backupRisk = isDevelopment ? null : FindBackupRisk(options);

    /// <summary>Whether the settings meet all requirements for groups whose data must survive restarts.</summary>
    public bool AllowsDurableGroups => FindProblems(hasDurableGroups: true).All(problem => options.Allow.HasFlag(problem.Allowance));

    /// <summary>Returns the allowance that is required to put the data directory on this file system.</summary>
    public static Allowances GetRequiredAllowance(string? fileSystem) => fileSystem switch
    {
        "overlay" or "overlayfs" or "fuse.fuse-overlayfs" or "aufs" or "tmpfs" or "ramfs" or "devtmpfs" or "udev" => Allowances.TemporaryDirectory,
        "nfs" or "nfs4" or "cifs" or "smb" or "smb2" or "smb3" or "smbfs" => Allowances.NetworkDirectory,
        _ => Allowances.None,
    };

    /// <summary>
    /// Returns a finding (an item of the node's health report) for each advisable setting that cannot be required. The cluster id exists only
    /// after the cluster has been bootstrapped (<c>Anchor</c> is set).
    /// </summary>
    public static IEnumerable<Finding> FindMissingSettings(Network node, string section)
    {
        if (node.Groups.Context is not { ClusterId: null, Cluster.IsRecorded: false, Definitions.Anchor: not null } context)
            yield break;
        yield return new Finding(
            "cluster-id-missing", FindingLevel.Notice, $"{section}:ClusterId is not set.", "The cluster has been bootstrapped, but the settings do not say so.",
            context.Storage is null
                ? "If new replicas cannot reach the running ones, or all replicas restart at once, the replicas create a new, empty cluster."
                : "If the volumes of all replicas are missing at a start, the replicas create a new, empty cluster.",
            $"Set {section}:ClusterId on all replicas to the cluster id that 'mosaik status' shows.");
    }

    /// <summary>Whether a group is deliberately kept in memory and without a quorum, as the counters of rate limits are.</summary>
    public static bool IsVolatile(string? group) => group == "rate-limits";

    /// <summary>Checks the options, and returns them with the policy for the node's groups.</summary>
    /// <param name="hasDurableGroups">Whether the node is already known to open a group whose data must survive restarts.</param>
    /// <exception cref="MosaikConfigurationException">A required setting is missing. The message lists all missing settings.</exception>
    public NetworkOptions Apply(bool hasDurableGroups)
    {
        Check(hasDurableGroups);
        return options with
        {
            ProductionSection = isDevelopment ? null : section,
            AdjustBackup = backup => options.AdjustBackup(backup with { ChecksMount = !isDevelopment, DataDirectory = options.DataDirectory, DestinationRisk = _backupRisk?.Text }),
            Policy = options.Policy with
            {
                IsStrict = true, // rejects risky configurations instead of warning about them
                RejectsEarlyReads = !options.Allow.HasFlag(Allowances.EarlyReads),
                CopiesMutableValues = !options.Allow.HasFlag(Allowances.SharedValues),
                PrepareGroup = CheckGroup,
            },
        };
    }

    /// <summary>The application can open groups at any time, so each group is checked when the node joins it.</summary>
    private GroupOptions CheckGroup(GroupOptions group, IStateSync? sync)
    {
        Check(hasDurableGroups: !IsVolatile(group.Name), GetExemptions(group));
        group.Tickets.ThrowIfUnsafe();
        OptionCheck.Require(
            sync is not LogReplaySync || options.Allow.HasFlag(Allowances.NoSnapshots), "StateSync",
            $"of the group \"{group.Name}\" must be SnapshotSync, which implementing ISnapshotable<TState> selects. Otherwise the log grows "
            + $"without bound. If the group already has data, add the snapshots with GroupOptions.Migration, or add NoSnapshots to {_prefix}Allow");
        return group;
    }

    /// <summary>Throws one exception that lists all unmet requirements, so that a deployment does not have to fail once for each.</summary>
    private void Check(bool hasDurableGroups, Allowances exemptions = Allowances.None)
    {
        var problems = FindProblems(hasDurableGroups).Where(problem => !(options.Allow | exemptions).HasFlag(problem.Allowance)).ToList();
        if (problems.Count == 0)
            return;
        throw new MosaikConfigurationException(_prefix[..^1], string.Join(Environment.NewLine, [
            "cannot run safely with these settings:",
            .. problems.Select(problem => $"- {_prefix}{problem.Text}. [{problem.Allowance}]"),
            $"To accept a risk deliberately, add the name in brackets to {_prefix}Allow"
                + (isHosted && !isDevelopment ? ". To run one local node without settings, set DOTNET_ENVIRONMENT=Development" : ""),
        ]));
    }

    /// <summary>A reader neither writes nor votes, so it cannot lose writes or data.</summary>
    private static Allowances GetExemptions(GroupOptions group) => group.IsReader ? Allowances.NoQuorum | Allowances.NoPersistence : Allowances.None;

    /// <summary>Returns why the backup directory will not last, and whether it already holds a backup.</summary>
    private static (string Text, bool HasBackup)? FindBackupRisk(NetworkOptions options)
    {
        if (options.Allow.HasFlag(Allowances.TemporaryDirectory) || options.BackupDirectory is not { } path)
            return null;
        var hasBackup = File.Exists(Path.Combine(path, BackupNames.OwnerObject));
        if (options.DataDirectory is { } dataDirectory && IsInside(path, dataDirectory))
            return ($"'{path}' is inside DataDirectory, so it would be lost with the data", hasBackup);
        return FindFileSystem(path) is var fileSystem && GetRequiredAllowance(fileSystem) == Allowances.TemporaryDirectory
            ? ($"'{path}' is on {fileSystem}, which does not outlive the container or a reboot", hasBackup)
            : null;
    }

    private static bool IsInside(string path, string directory)
    {
        var relativePath = Path.GetRelativePath(ResolveLinks(new DirectoryInfo(directory)), ResolveLinks(new DirectoryInfo(path)));
        return !Path.IsPathRooted(relativePath) && relativePath.Split(Path.DirectorySeparatorChar)[0] != "..";
    }

    private static string ResolveLinks(DirectoryInfo directory)
    {
        if (directory.Parent is not { } parent)
            return directory.FullName;
        var resolved = new DirectoryInfo(Path.Combine(ResolveLinks(parent), directory.Name));
        return resolved.Exists && resolved.ResolveLinkTarget(returnFinalTarget: true) is DirectoryInfo target ? ResolveLinks(target) : resolved.FullName;
    }

    private static string? FindFileSystem(string path)
    {
        var directory = new DirectoryInfo(path);
        if (directory.FullName is ['\\', '\\', not ('?' or '.'), ..]) // a UNC path, such as \\server\share
            return "smb";
        // The node creates a missing directory later, on the file system of the nearest existing parent.
        while (directory is { Exists: false, Parent: { } parent })
            directory = parent;
        try
        {
            var drive = new DriveInfo(directory.FullName);
            return drive is { DriveType: DriveType.Network, DriveFormat: "NTFS" or "ReFS" } ? "smb" : drive.DriveFormat;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null; // the node reports an unusable directory when it opens the directory
        }
    }

    private IEnumerable<(Allowances Allowance, string Text)> FindProblems(bool hasDurableGroups)
    {
        if (options is { Key: null, Reach: not Reach.ThisMachine } && !isDevelopment)
        {
            yield return (Allowances.OpenNetwork,
                "Key is missing, so anyone who can reach the node could read and change its data. Give all replicas the same result of 'openssl rand -hex 32'"
                + (SingleNode.IsRequested(options with { Replicas = options.Replicas ?? 1 }) ? ", or set Replicas to 1 for a single node that meets no other node" : ""));
        }

        if (!hasDurableGroups)
            yield break;
        if (isDevelopment && options.Backup is { } backupUrl && !backupUrl.StartsWith("file:", StringComparison.OrdinalIgnoreCase))
        {
            yield return (Allowances.DevelopmentBackup,
                "Backup names a remote store in Development, so test data could enter the production backup. Move the setting to appsettings.Production.json");
        }

        // A deployment that already has its backup there keeps starting, and reports the risk in its status.
        if (_backupRisk is (var backupRisk, HasBackup: false))
            yield return (Allowances.TemporaryDirectory, $"Backup {backupRisk}. Choose a separate volume that all replicas share, or an object store");
        if (options.Replicas is null)
            yield return (Allowances.NoQuorum, "Replicas is missing, so a network partition could lose writes. Set the number of voters: usually 3, or 1 for a single process");

        // In Development, a replica with a Listen address may be the seed node of the other replicas.
        var mayBeSeedNode = isDevelopment && options.BindAddresses.Count > 0;
        if (options.Replicas != 1 && !options.CanFindPeers && !mayBeSeedNode)
        {
            yield return (Allowances.NoPeers,
                "Peers is missing, so the replicas cannot find each other. Set it to dns:NAME:7001, and set "
                + $"{_prefix}{(isHosted ? "Listen" : nameof(options.BindAddresses))} to 0.0.0.0:7001. Alternatively, set {_prefix}Reach");
        }

        if (options.DataDirectory is null)
            yield return (Allowances.NoPersistence, "DataDirectory is missing, so restarts could lose all data. Give each replica a directory on its own volume");
        if (GetRequiredAllowance(_fileSystem) is not Allowances.None and var allowance)
        {
            var risk = allowance == Allowances.TemporaryDirectory ? "does not outlive the container or a reboot" : "does not lock and flush files reliably";
            yield return (allowance, $"DataDirectory '{options.DataDirectory}' is on {_fileSystem}, which {risk}. Mount a local disk or a block device there");
        }
    }
}
