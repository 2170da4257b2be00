using System.Reflection;
using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Checks that platform-specific code is confined to a few files, so that all other code is the same on every operating system.
/// </summary>
public sealed partial class SystemTests
{
    private const string PlatformSocketNamespaces = @"^Mosaik\.Quic\.Driver\.Sockets\.(Linux|Apple|Windows)(\.|$)";

    /// <summary>The directories that contain one platform's constants, struct layouts and native calls.</summary>
    private static readonly string[] Platforms = ["Linux", "Apple", "Windows"];

    /// <summary>The files that may check the operating system, each with its reason.</summary>
    private static readonly Dictionary<string, string> PlatformAwareFiles = new(StringComparer.Ordinal)
    {
        ["src/Mosaik.Quic/Driver/Sockets/SystemSockets.cs"] = "selects the socket implementation",
        ["src/Mosaik.Quic/Driver/Files/KeyLogFile.cs"] = "opens a file that several processes write to",
        ["src/Mosaik/Networking/Transport/LocalInterfaces.cs"] = "detects bridge interfaces through sysfs",
        ["src/Mosaik/Backups/Protocol/BackupLocation.cs"] = "refuses a Windows path on other systems",
        ["src/Mosaik/Discovery/Driver/RendezvousDirectory.cs"] = "finds and protects the directory of the user",
        ["src/Mosaik/Storage/Driver/MachineDirectory.cs"] = "finds the data directory of the user, and closes its locks before a rename on Windows",
        ["src/Mosaik/FileSystem/Driver/SystemFiles.cs"] = "chooses how files are flushed, renamed and locked",
        ["src/Mosaik.Mdns/Driver/UdpMulticast.cs"] = "chooses how a multicast group is joined",
        ["src/Mosaik.Relay/Driver/RelayCertificate.cs"] = "persists the private key on systems whose TLS stack requires it",
        ["src/Mosaik.Relay/Driver/RelayServerValidator.cs"] = "explains why binding a port is denied",
        ["src/Mosaik.Quic/Driver/Timers/TimerResolutionRequest.cs"] = "requests high-resolution timers",
        ["src/Mosaik.Cli/Consoles/SystemConsole.cs"] = "chooses how the standard streams and signals are used",
        ["src/Mosaik.Cli/Databases/DatabaseExport.cs"] = "creates a directory that only its owner can read",
        ["src/Mosaik/Network.Running.cs"] = "delays process termination on Windows, to allow a graceful shutdown",
        ["src/Mosaik.Hosting/Driver/SecondInstance.cs"] = "finds the owner of a file lock through procfs",
    };

    [Fact]
    public void Only_listed_files_check_the_operating_system()
    {
        var checking =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where SourceText.Lines(file).Any(static line => PlatformCheck().IsMatch(line.Line))
            select file;
        // Requires equality, so that a file that no longer checks the platform is removed from the list.
        Assert.Equal(PlatformAwareFiles.Keys.Order(StringComparer.Ordinal), checking);
    }

    [Fact]
    public void Native_imports_are_in_platform_directories()
    {
        var found =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where !file.Split('/').Intersect(Platforms).Any()
            from line in SourceText.Lines(file)
            where Import().IsMatch(line.Line)
            select $"{file}:{line.Number}: {line.Line.Trim()}";
        SourceText.AssertNone(found);
    }

    [Fact]
    public void Only_the_factory_depends_on_platform_sockets()
    {
        var dependents =
            from type in Modules.Types
            where !Regex.IsMatch(type.Namespace.FullName, PlatformSocketNamespaces)
            where type.Dependencies.Any(static d => Regex.IsMatch(Modules.NamespaceOf(d.Target), PlatformSocketNamespaces))
            select type.Name;
        Assert.Equal(["SystemSockets"], dependents.Distinct());
    }

    /// <summary>A larger type has too many responsibilities: changing one method requires knowing every writer of every field.</summary>
    [Fact]
    public void No_type_of_the_driver_has_more_than_26_fields()
    {
        const BindingFlags All =
            BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        var large =
            from type in Assembly.Load("Mosaik.Quic").GetTypes()
            where type.Namespace?.StartsWith("Mosaik.Quic.Driver", StringComparison.Ordinal) == true && !type.IsEnum
            let count = type.GetFields(All).Length
            where count > 26
            select $"{type.FullName}: {count}";
        SourceText.AssertNone(large);
    }

    [GeneratedRegex(@"\b(OperatingSystem\.Is|OSPlatform\b|RuntimeInformation\.(Is)?OS)")]
    private static partial Regex PlatformCheck();

    [GeneratedRegex(@"\[(LibraryImport|DllImport)\b")]
    private static partial Regex Import();
}
