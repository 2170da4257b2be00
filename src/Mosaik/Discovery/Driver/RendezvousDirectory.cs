using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Mosaik.FileSystem.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// The private directory in which the nodes of one user on one machine list themselves (docs/protocol/discovery.md#on-one-machine).
/// </summary>
/// <remarks>
/// A listing is an empty file whose name holds all its data, so no reader sees half a listing. A node locks its listing while it runs, and
/// the operating system releases the lock of a killed process. Staleness therefore depends on neither a clock nor a process id.
/// </remarks>
internal sealed class RendezvousDirectory
{
    private const int KeyBytes = 32, TopicBytes = 16, MaxListings = 4096, MaxLockAttempts = 24;
    private const string Extension = ".node";
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Opens the directory, and creates the directory and the user key if they do not exist.</summary>
    /// <exception cref="IOException">The directory cannot be used, or other users can access it.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory belongs to another user.</exception>
    public RendezvousDirectory(string location)
    {
        Location = location;
        UserKey = ReadOrCreateKey();
    }

    /// <summary>The directory of the current user. It ignores XDG_* and TMPDIR, which often differ between a terminal and an IDE.</summary>
    public static string DefaultLocation => OperatingSystem.IsWindows()
        ? Path.Combine(GetFolder(Environment.SpecialFolder.LocalApplicationData), "mosaik-nodes")
        : Path.Combine(GetFolder(Environment.SpecialFolder.UserProfile), ".local", "state", $"mosaik-{Uri.EscapeDataString(Environment.UserName)}");

    public string Location { get; }

    /// <summary>A random secret that only this user can read. It is the network key of the nodes that have no other key.</summary>
    public string UserKey { get; }

    /// <summary>Returns the file name prefix that the nodes with this name, key and scope share. The prefix reveals none of them.</summary>
    public string GetTopic(NetworkId network, string? networkKey, string scope = "")
    {
        byte[] input = [.. network.AsSpan(), .. Encoding.UTF8.GetBytes($"{GetLoopbackId()}\n{(networkKey is null ? "" : NetworkKey.Parse(networkKey))}{scope}")];
        return Convert.ToHexStringLower(HMACSHA256.HashData(Encoding.UTF8.GetBytes(UserKey), input).AsSpan(0, TopicBytes));
    }

    /// <summary>Returns the path of a node's listing.</summary>
    public string GetPath(string topic, PeerId peer, int port) =>
        Path.Combine(Location, FormattableString.Invariant($"{topic}-{Convert.ToHexStringLower(peer.AsSpan())}-{port}{Extension}"));

    /// <summary>Creates a listing, and returns the lock that marks its node as running.</summary>
    public SafeFileHandle Publish(string path)
    {
        if (ReadOrCreateKey() != UserKey)
            throw new IOException("The user key was deleted or replaced after this node started, so the node must be restarted");

        // Another node can mistake the new file for a stale one in the instant before it is locked. That node then holds the lock until it
        // has deleted the file, which takes long if its thread is preempted. The pauses add up to about 4 s.
        for (var attempt = 0; attempt < MaxLockAttempts; attempt++)
        {
            var handle = SystemFiles.Operations.TryLock(path);
            if (handle is not null && File.Exists(path))
                return handle;
            handle?.Dispose();
#pragma warning disable RS0030 // waits for another process; simulated nodes use no directory
            Thread.Sleep(attempt * attempt);
#pragma warning restore RS0030
        }

        throw new IOException($"Another process has locked '{path}'");
    }

    /// <summary>Returns the listings of a topic, including stale ones.</summary>
    public IEnumerable<(PeerId Peer, int Port, string Path)> List(string topic)
    {
        foreach (var path in Directory.EnumerateFiles(Location, $"{topic}-*{Extension}").Take(MaxListings))
        {
            if (Path.GetFileNameWithoutExtension(path).Split('-') is [_, var id, var portText] && PeerId.TryParse(id, null, out var peer)
                && int.TryParse(portText, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port is > 0 and <= IPEndPoint.MaxPort)
            {
                yield return (peer, port, path);
            }
        }
    }

    /// <summary>Deletes the stale listings of all networks, because a network's name may never be used again.</summary>
    public void DeleteStaleListings()
    {
        foreach (var path in Directory.EnumerateFiles(Location, $"*{Extension}").Take(MaxListings))
            _ = DeleteIfStale(path);
    }

    /// <summary>Deletes a listing unless its node is running. Returns whether the listing was stale.</summary>
    public static bool DeleteIfStale(string path)
    {
        try
        {
            using var handle = SystemFiles.Operations.TryLock(path);
            if (handle is null)
                return false;

            // Deleting under the lock ensures that a node which is creating this file notices. Windows instead refuses to delete an open file.
            if (OperatingSystem.IsWindows())
                handle.Dispose();
            File.Delete(path);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return !File.Exists(path); // another node is creating or deleting the file; if in doubt, the listed node is contacted
        }
    }

    private static string GetFolder(Environment.SpecialFolder folder) => Environment.GetFolderPath(folder, Environment.SpecialFolderOption.DoNotVerify);

    /// <summary>Distinguishes the hosts and containers that share a home directory but not a loopback interface.</summary>
    private static string GetLoopbackId()
    {
        const string BootId = "/proc/sys/kernel/random/boot_id", NetworkNamespace = "/proc/self/ns/net";
        return OperatingSystem.IsLinux() && File.Exists(BootId) ? File.ReadAllText(BootId) + new FileInfo(NetworkNamespace).LinkTarget : "";
    }

    private string ReadOrCreateKey()
    {
        if (!Path.IsPathFullyQualified(Location))
            throw new IOException("The user has no home directory");
        SystemFiles.Operations.CreateDirectory(Location);
        if (!OperatingSystem.IsWindows() && (File.GetUnixFileMode(Location) & ~(OwnerOnly | UnixFileMode.SetGroup)) != UnixFileMode.None)
            throw new IOException("Other users can access the directory, which must have the mode 700");
        var keyFile = new FileInfo(Path.Combine(Location, "user", "key"));
        if (!keyFile.Exists)
            CreateKey(keyFile);
        return new FileInfo(keyFile.FullName).Length == 2 * KeyBytes && File.ReadAllText(keyFile.FullName) is var key && key.All(char.IsAsciiHexDigit)
            ? key
            : throw new IOException($"The file '{keyFile.FullName}' is damaged");
    }

    /// <summary>Of several processes that create the key at once, one must win. Renaming a directory never replaces one that has content.</summary>
    private void CreateKey(FileInfo keyFile)
    {
        var bytes = new byte[2 * KeyBytes];
        RandomSource.Cryptographic.Fill(bytes); // the key outlives the node, so a test's seeded generator must not create it
        var draft = Path.Combine(Location, $"user-{Convert.ToHexStringLower(bytes.AsSpan(KeyBytes, TopicBytes))}");
        var draftFile = Path.Combine(draft, keyFile.Name);
        SystemFiles.Operations.CreateDirectory(draft);
        SystemFiles.Operations.CreateFile(draftFile);
        using (var file = File.OpenHandle(draftFile, FileMode.Open, FileAccess.Write))
        {
            RandomAccess.Write(file, Encoding.ASCII.GetBytes(Convert.ToHexStringLower(bytes.AsSpan(0, KeyBytes))), 0);
            SystemFiles.Operations.Flush(file, draftFile);
        }

        try
        {
            Directory.Move(draft, keyFile.DirectoryName!); // not null: the path has a parent
        }
        catch (IOException) when (File.Exists(keyFile.FullName))
        {
            Directory.Delete(draft, recursive: true); // another process has won
        }
    }
}
