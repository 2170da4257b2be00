using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets.Apple;
using Mosaik.Quic.Driver.Sockets.Linux;
using Mosaik.Quic.Driver.Sockets.Windows;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Chooses how a socket is used. The one place that asks for the operating system.</summary>
internal static class SystemSockets
{
    /// <summary>
    /// A switch for whoever runs where the system's own calls are missing or broken, as in some sandboxes: <c>configProperties</c>
    /// of a program's runtimeconfig.json, or <see cref="AppContext.SetSwitch"/>.
    /// </summary>
    public const string PortableSwitch = "Mosaik.Quic.UsePortableSockets";

    // The layouts of messages are those of 64 bits.
    private static bool IsPortable =>
        !Environment.Is64BitProcess || (AppContext.TryGetSwitch(PortableSwitch, out var isWanted) && isWanted);

    /// <summary>Takes a socket that is not bound yet.</summary>
    public static SystemSocket Take(Socket socket)
    {
        if (IsPortable)
            return TakePortable(socket);
        if (OperatingSystem.IsLinux())
            return new LinuxSocket(socket);
        if (OperatingSystem.IsWindows())
            return new WindowsSocket(socket);
        return OperatingSystem.IsMacOS() ? new AppleSocket(socket) : TakePortable(socket);
    }

    /// <summary>The same with the calls of the base class library alone.</summary>
    public static SystemSocket TakePortable(Socket socket) => new PortableSocket(
        socket,
        OperatingSystem.IsLinux() ? LinuxOption.NoFragments
        : OperatingSystem.IsWindows() ? [.. WindowsOption.NoFragments, WindowsOption.Exclusive]
        : OperatingSystem.IsMacOS() ? AppleOption.NoFragments
        : []);
}
