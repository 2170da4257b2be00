using System.Reflection;
using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Checks that platform-specific code is confined to a few files, so that all other code is the same on every operating system.
/// </summary>
public sealed partial class SystemTests
{
    private const string SocketSystems = @"^Mosaik\.Quic\.Driver\.Sockets\.(Linux|Apple|Windows)(\.|$)";

    /// <summary>The directories that contain one platform's constants, struct layouts and native calls.</summary>
    private static readonly string[] Systems = ["Linux", "Apple", "Windows"];

    /// <summary>The files that may check the operating system, each with its reason.</summary>
    private static readonly Dictionary<string, string> Choosers = new(StringComparer.Ordinal)
    {
        ["src/Mosaik.Quic/Driver/Sockets/SystemSockets.cs"] = "selects the socket implementation",
        ["src/Mosaik.Quic/Driver/Files/KeyLogFile.cs"] = "opens a file that several processes write to",
        ["src/Mosaik/Networking/Transport/LocalInterfaces.cs"] = "detects bridge interfaces through sysfs",
        ["src/Mosaik/FileSystem/Driver/SystemFiles.cs"] = "chooses how files are flushed, renamed and locked",
        ["src/Mosaik.Relay/Driver/RelayCertificate.cs"] = "persists the private key on systems whose TLS stack requires it",
        ["src/Mosaik.Relay/Driver/RelayServerCheck.cs"] = "explains why binding a port is denied",
        ["src/Mosaik.Quic/Driver/Timers/TimerResolutionRequest.cs"] = "requests high-resolution timers",
        ["src/Mosaik.Cli/Consoles/SystemConsole.cs"] = "chooses how the standard streams and signals are used",
        ["src/Mosaik.Templates/templates/mosaik-node/Program.cs"] = "delays process termination on Windows, to allow a graceful shutdown",
    };

    [Fact]
    public void Few_files_ask_which_system_they_run_on()
    {
        var asking =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where SourceText.Lines(file).Any(static line => Question().IsMatch(line.Line))
            select file;
        // Requires equality, so that a file that no longer checks the platform is removed from the list.
        Assert.Equal(Choosers.Keys.Order(StringComparer.Ordinal), asking);
    }

    [Fact]
    public void Calls_of_a_system_are_in_a_folder_of_its_name()
    {
        var found =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where !file.Split('/').Intersect(Systems).Any()
            from line in SourceText.Lines(file)
            where Import().IsMatch(line.Line)
            select $"{file}:{line.Number}: {line.Line.Trim()}";
        SourceText.AssertNone(found);
    }

    [Fact]
    public void Only_the_factory_knows_the_sockets_of_the_systems()
    {
        var knowing =
            from type in Rooms.Types
            where !Regex.IsMatch(type.Namespace.FullName, SocketSystems)
            where type.Dependencies.Any(static d => Regex.IsMatch(Rooms.NamespaceOf(d.Target), SocketSystems))
            select type.Name;
        Assert.Equal(["SystemSockets"], knowing.Distinct());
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
    private static partial Regex Question();

    [GeneratedRegex(@"\[(LibraryImport|DllImport)\b")]
    private static partial Regex Import();
}
