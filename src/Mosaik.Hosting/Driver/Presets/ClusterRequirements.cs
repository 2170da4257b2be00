using Mosaik.Networking;

namespace Mosaik.Hosting.Driver.Presets;

/// <summary>Finds the settings without which a cluster would be open to attackers or could lose data.</summary>
/// <remarks>Each requirement has an allowance: a flag that the operator can add to <c>Mosaik:Allow</c> to accept the risk.</remarks>
internal sealed class ClusterRequirements(NetworkOptions options, Allowances allowances, bool isDevelopment)
{
    private readonly string? _fileSystem = isDevelopment || options.DataDirectory is null ? null : FindFileSystem(options.DataDirectory);

    /// <summary>Returns the <c>Mosaik:Allow</c> flag that is required to put the data directory on this file system.</summary>
    public static Allowances GetRequiredAllowance(string? fileSystem) => fileSystem switch
    {
        "overlay" or "overlayfs" or "fuse.fuse-overlayfs" or "aufs" or "tmpfs" or "ramfs" or "devtmpfs" or "udev" => Allowances.TemporaryDirectory,
        "nfs" or "nfs4" or "cifs" or "smb" or "smb2" or "smb3" or "smbfs" => Allowances.NetworkDirectory,
        _ => Allowances.None,
    };

    /// <summary>Throws one exception that lists all unmet requirements, so that a deployment does not have to fail once for each.</summary>
    public void Check(bool hasDurableGroups)
    {
        var problems = FindProblems(hasDurableGroups).Where(problem => !allowances.HasFlag(problem.Allowance)).ToList();
        if (problems.Count == 0)
            return;
        throw new MosaikConfigurationException(MosaikBuilder.RootSection, string.Join(Environment.NewLine, [
            "cannot run safely with these settings:",
            .. problems.Select(static problem => $"- Mosaik:{problem.Text}. [{problem.Allowance}]"),
            "To accept a risk deliberately, add the name in brackets to Mosaik:Allow"
                + (isDevelopment ? "" : ". To run one local node without settings, set DOTNET_ENVIRONMENT=Development"),
        ]));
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
                "Key is missing, so anyone who can reach the node could read and change its data. Give all replicas the same result of 'openssl rand -hex 32'");
        }

        if (!hasDurableGroups)
            yield break;
        if (isDevelopment && options.Backup is { } backupUrl && !backupUrl.StartsWith("file:", StringComparison.OrdinalIgnoreCase))
        {
            yield return (Allowances.DevelopmentBackup,
                "Backup names a remote store in Development, so test data could enter the production backup. Move the setting to appsettings.Production.json");
        }

        if (options.Replicas is null)
            yield return (Allowances.NoQuorum, "Replicas is missing, so a network partition could lose writes. Set the number of voters: usually 3, or 1 for a single process");

        // In Development, a replica with a Listen address may be the seed node of the other replicas.
        var mayBeSeedNode = isDevelopment && options.BindAddresses.Count > 0;
        if (options.Replicas != 1 && !options.CanFindPeers && !mayBeSeedNode)
            yield return (Allowances.NoPeers, "Peers is missing, so the replicas cannot find each other. Set it to dns:NAME:7001, and set Mosaik:Listen to 0.0.0.0:7001");
        if (options.DataDirectory is null)
            yield return (Allowances.NoPersistence, "DataDirectory is missing, so restarts could lose all data. Give each replica a directory on its own volume");
        if (GetRequiredAllowance(_fileSystem) is not Allowances.None and var allowance)
        {
            var risk = allowance == Allowances.TemporaryDirectory ? "does not outlive the container or a reboot" : "does not lock and flush files reliably";
            yield return (allowance, $"DataDirectory '{options.DataDirectory}' is on {_fileSystem}, which {risk}. Mount a local disk or a block device there");
        }
    }
}
