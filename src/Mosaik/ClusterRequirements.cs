using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Networking;

namespace Mosaik;

/// <summary>
/// The rules that apply to every node, however it is started (docs/guides/hosting.md#safe-defaults). They find the settings without which
/// a cluster would be open to attackers or could lose data.
/// </summary>
/// <remarks>
/// Each rule is named by its allowance: the flag in <see cref="NetworkOptions.Allow"/> that accepts the risk. For a hosted node, the
/// messages name the keys of its configuration section instead of properties.
/// </remarks>
internal sealed class ClusterRequirements(NetworkOptions options)
{
    /// <summary>The rules for a node that stores data. Streams, functions and caches need none of them.</summary>
    public const Allowances StorageRules = Allowances.NoQuorum | Allowances.NoPeers | DiskRules;

    private const Allowances DiskRules = Allowances.NoPersistence | Allowances.TemporaryDirectory | Allowances.NetworkDirectory | Allowances.DevelopmentBackup;

    private readonly StartOrigin _origin = options.Origin;
    private readonly string _prefix = options.Origin.Section is { } section ? $"{section}:" : $"{nameof(NetworkOptions)}.";
    private readonly string? _fileSystem = options.Origin.IsDevelopment || options.DataDirectory is null ? null : FindFileSystem(options.DataDirectory);
    private readonly (string Text, bool HasBackup)? _backupRisk = options.Origin.IsDevelopment ? null : FindBackupRisk(options);

    /// <summary>Completes and checks the options without touching a file, and returns them with the policy for the node's groups.</summary>
    /// <exception cref="MosaikConfigurationException">A required setting is missing. The message lists all missing settings.</exception>
    public static NetworkOptions Apply(NetworkOptions options) => new ClusterRequirements(CompleteRole(SingleNode.KeepOnMachine(options))).Apply();

    /// <summary>Returns the storage rules that apply to an object. An object needs no allowance for a choice that its own options make.</summary>
    public static Allowances GetStorageRules(ReplicationOptions replication, bool isReader)
    {
        if (replication.Role == GroupRole.Client) // a client of a work queue has no data
            return Allowances.None;
        var rules = replication.IsStored == false ? StorageRules & ~DiskRules : StorageRules;
        if (isReader) // a reader neither writes nor votes, so it cannot lose writes or data
            rules &= ~(Allowances.NoQuorum | Allowances.NoPersistence);
        if (!replication.IsSafetySet || ReferenceEquals(replication.Safety, Safety.Fallback))
            return rules;
        return rules & ~(replication.Safety == Safety.Available ? Allowances.NoQuorum | Allowances.NoPeers | Allowances.NoPersistence : Allowances.NoQuorum);
    }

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

    /// <summary>Returns a finding if the node knows a Rust node, although its defaults are not those of Rust nodes.</summary>
    public static IEnumerable<Finding> FindRustPeers(Network node)
    {
        if (!node.Discovery.Catalog.Peers.Any(static peer => peer.Entry.IsRustPeer))
            yield break;
        yield return new Finding(
            "rust-peers", FindingLevel.Degraded, "The network has Rust nodes, but RustCompatible is not set.",
            "Rust nodes use postcard and Safety.Available, which are not the defaults of this node.",
            "Rust nodes do not join this node's groups and collections, and do not receive its streams, unless their options select both.",
            "Set Mosaik:RustCompatible (NetworkOptions.RustCompatible) to true on all .NET nodes.");
    }

    // A learner has no data to lose, and adopts the voter count of the groups that it finds, so any count will do until then.
    private static NetworkOptions CompleteRole(NetworkOptions options) => options switch
    {
        { Policy.IsSoleNode: true } => options with { Role = GroupRole.Voter },
        { Role: GroupRole.Learner, UsesMachineDirectory: false, RustCompatible: false } =>
            options with { Replicas = options.Replicas ?? 3, Allow = options.Allow | Allowances.NoPersistence },
        _ => options,
    };

    private NetworkOptions Apply()
    {
        // Finding the rules of the host's objects runs the application's callbacks an extra time, so it is done only if a rule is unmet.
        if (FindUnmet(StorageRules | Allowances.OpenNetwork) is [_, ..])
            Check(Allowances.OpenNetwork | (_origin.FindStorageRules?.Invoke() ?? Allowances.None));
        return options with
        {
            AdjustBackup = backup =>
                options.AdjustBackup(backup with { ChecksMount = !_origin.IsDevelopment, DataDirectory = options.DataDirectory, DestinationRisk = _backupRisk?.Text }),
            Policy = options.Policy with
            {
                AllowsEarlyReads = options.Allow.HasFlag(Allowances.EarlyReads),
                AllowsSharedValues = options.Allow.HasFlag(Allowances.SharedValues),
                AllowsLongLogs = options.Allow.HasFlag(Allowances.NoSnapshots),
                PrepareGroup = group => CheckGroup(options.Policy.PrepareGroup?.Invoke(group) ?? group),
            },
        };
    }

    /// <summary>The application can open groups at any time, so each group is checked when the node joins it.</summary>
    private GroupOptions CheckGroup(GroupOptions group)
    {
        Check(GetStorageRules(group, group.IsReader));
        group.Tickets.ThrowIfUnsafe();
        return group;
    }

    /// <summary>Throws one exception that lists all unmet rules, so that a deployment does not have to fail once for each.</summary>
    private void Check(Allowances rules)
    {
        if (FindUnmet(rules) is not [_, ..] problems)
            return;
        List<string> lines = ["cannot run safely with these settings:", .. problems.Select(Format)];

        // Without a host, the node cannot know at its start whether it will store anything.
        if (_origin.FindStorageRules is null && rules == Allowances.OpenNetwork && FindUnmet(StorageRules) is [_, ..] laterProblems)
            lines.AddRange(["If the node opens a collection, database, queue, lock or group, these rules apply too:", .. laterProblems.Select(Format)]);
        if (_origin.Deployment is { } deployment && options.Replicas is null && (SingleNode.IsUnconnected(options) || options.Reach == Reach.ThisMachine))
            lines.Add($"The node does not fall back to this machine, because {deployment}, and each replica would then have its own data.");
        if (problems.Exists(static problem => problem.Rule == Allowances.OpenNetwork))
            lines.Add($"For a network with Rust nodes, set {_prefix}{nameof(options.RustCompatible)} to true instead.");
        lines.Add($"To accept a risk deliberately, add the name in brackets to {_prefix}Allow"
            + (_origin is { Section: not null, IsDevelopment: false, Deployment: not null } ? ". To run one local node without settings, set DOTNET_ENVIRONMENT=Development" : ""));
        throw new MosaikConfigurationException(_prefix[..^1], string.Join(Environment.NewLine, lines))
        {
            UnmetRules = problems.Aggregate(Allowances.None, static (all, problem) => all | problem.Rule),
        };

        string Format((Allowances Rule, string Text) problem) => $"- {_prefix}{problem.Text}. [{problem.Rule}]";
    }

    private List<(Allowances Rule, string Text)> FindUnmet(Allowances rules)
    {
        rules &= ~options.Allow;
        if (options.RustCompatible) // Rust nodes can prove no key, and have neither a fixed quorum nor a disk
            rules &= ~(Allowances.OpenNetwork | Allowances.NoQuorum | Allowances.NoPersistence);
        if (options is { RustCompatible: true, Replicas: null }) // the default is then Available, which also works without peers
            rules &= ~Allowances.NoPeers;
        if (options.UsesMachineDirectory)
            rules &= ~(Allowances.NoQuorum | Allowances.NoPeers | Allowances.NoPersistence);
        return [.. FindProblems().Where(problem => rules.HasFlag(problem.Rule))];
    }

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

    private IEnumerable<(Allowances Rule, string Text)> FindProblems()
    {
        // A developer's local replicas do not leave their machine.
        if (options is { Key: null, Reach: not Reach.ThisMachine } && !(_origin.IsDevelopment && options.ListensOnlyOnLoopback && !options.SearchesByName))
        {
            yield return (Allowances.OpenNetwork,
                "Key is missing, so anyone who can reach the node could read and change its data. Give all replicas the same result of 'openssl rand -hex 32'"
                + (SingleNode.IsUnconnected(options) && options.Replicas is null ? ", or set Replicas to 1 for a single node that meets no other node" : ""));
        }

        if (_origin.IsDevelopment && options.Backup is { } backupUrl && !backupUrl.StartsWith("file:", StringComparison.OrdinalIgnoreCase))
        {
            yield return (Allowances.DevelopmentBackup,
                "Backup names a remote store in Development, so test data could enter the production backup. Move the setting to appsettings.Production.json");
        }

        // A deployment that already has its backup there keeps starting, and reports the risk in its status.
        if (_backupRisk is (var backupRisk, HasBackup: false))
            yield return (Allowances.TemporaryDirectory, $"Backup {backupRisk}. Choose a separate volume that all replicas share, or an object store");
        if (options.Replicas is null)
        {
            yield return (Allowances.NoQuorum,
                "Replicas is missing, so a network partition could lose writes. Set the number of voters: usually 3, or 1 for a single process. "
                + "If nodes have stored data without Replicas, stop all of them first, and they convert it at their next start. "
                + "To run without a quorum instead, set Safety to Available on each object");
        }

        // In Development, a replica with a Listen address may be the seed node of the other replicas.
        var mayBeSeedNode = _origin.IsDevelopment && options.BindAddresses.Count > 0;
        if (options.Replicas != 1 && !options.CanFindPeers && !mayBeSeedNode)
        {
            yield return (Allowances.NoPeers,
                "Peers is missing, so the replicas cannot find each other. Set it to dns:NAME:7001, and set "
                + $"{_prefix}{(_origin.Section is null ? nameof(options.BindAddresses) : "Listen")} to 0.0.0.0:7001. Alternatively, set {_prefix}Reach");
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
