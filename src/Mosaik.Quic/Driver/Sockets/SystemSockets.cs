using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets.Apple;
using Mosaik.Quic.Driver.Sockets.Linux;
using Mosaik.Quic.Driver.Sockets.Windows;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Selects the <see cref="SystemSocket"/> implementation for the current operating system.</summary>
internal static class SystemSockets
{
    /// <summary>
    /// Forces portable sockets where native calls are missing or broken, as in some sandboxes. Set it in <c>configProperties</c> of
    /// runtimeconfig.json or with <see cref="AppContext.SetSwitch"/>.
    /// </summary>
    public const string PortableSwitch = "Mosaik.Quic.UsePortableSockets";

    // The native struct layouts assume a 64-bit process.
    private static bool MustUsePortableSockets =>
        !Environment.Is64BitProcess || (AppContext.TryGetSwitch(PortableSwitch, out var isEnabled) && isEnabled);

    /// <summary>Wraps an unbound socket and takes ownership of it.</summary>
    public static SystemSocket Wrap(Socket socket)
    {
        if (MustUsePortableSockets)
            return WrapPortable(socket);
        if (OperatingSystem.IsLinux())
            return new LinuxSocket(socket);
        if (OperatingSystem.IsWindows())
            return new WindowsSocket(socket);
        return OperatingSystem.IsMacOS() ? new AppleSocket(socket) : WrapPortable(socket);
    }

    /// <summary>Wraps a socket using only the base class library.</summary>
    public static SystemSocket WrapPortable(Socket socket) => new PortableSocket(
        socket,
        OperatingSystem.IsLinux() ? LinuxOption.DontFragmentOptions
        : OperatingSystem.IsWindows() ? [.. WindowsOption.DontFragmentOptions, WindowsOption.ExclusiveAddressOption]
        : OperatingSystem.IsMacOS() ? AppleOption.DontFragmentOptions
        : []);
}
