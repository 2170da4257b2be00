using System.Diagnostics;
using System.Globalization;
using Mosaik.Networking;
using Mosaik.Storage.Driver;

namespace Mosaik.Hosting.Driver;

/// <summary>Explains in one line that another instance of the application uses the data directory.</summary>
internal static class SecondInstance
{
    /// <summary>Creates the exception. If the application does not catch it, the process exits with code 1 instead of aborting.</summary>
    public static MosaikConfigurationException Refuse(string setting, string directory)
    {
        var problem = $"'{directory}' is in use by another node, in {DescribeOwner(directory)}. Stop that process, or set {setting} to another directory";
        var error = new MosaikConfigurationException(setting, problem) { LockedDirectory = directory };
        AppDomain.CurrentDomain.UnhandledException += (_, args) =>
        {
            if (args.ExceptionObject != error)
                return;
            Console.Error.WriteLine(error.Message);
            Environment.Exit(1);
        };
        return error;
    }

    private static string DescribeOwner(string directory)
    {
        const string UnknownOwner = "an unknown process or another container";
        try
        {
            var id = FindLinuxProcess(Path.GetFullPath(Path.Combine(directory, "lock")))
                ?? NodeAddressFile.Read(directory)?.ProcessId;
            using var process = id is null ? null : Process.GetProcessById(id.Value);
            return process is null ? UnknownOwner : FormattableString.Invariant($"process {process.Id} ({process.ProcessName})");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException or InvalidOperationException)
        {
            return UnknownOwner; // only a single or development node has an address file, and the process in that file may have exited
        }
    }

    // A line of /proc/locks reads "1: FLOCK ADVISORY WRITE PID DEVICE:INODE 0 EOF".
    private static int? FindLinuxProcess(string lockFile) => !OperatingSystem.IsLinux() ? null : File.ReadLines("/proc/locks")
        .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [_, _, _, "WRITE", var text, ..]
            && int.TryParse(text, CultureInfo.InvariantCulture, out var id) ? id : (int?)null)
        .Distinct().FirstOrDefault(id => id is not null && HasOpenFile(id.Value, lockFile));

    private static bool HasOpenFile(int processId, string path)
    {
        try
        {
            return new DirectoryInfo(FormattableString.Invariant($"/proc/{processId}/fd")).EnumerateFiles().Any(file => file.LinkTarget == path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false; // the process has exited or belongs to another user
        }
    }
}
