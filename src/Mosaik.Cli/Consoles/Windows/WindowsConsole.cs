using System.IO.Pipelines;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Cli.Consoles.Windows;

/// <summary>The standard streams and signals of a process on Windows.</summary>
/// <remarks>
/// Console I/O uses UTF-16, which bypasses the console's code page. The code page may not support most characters, and changing it would
/// affect other programs that share the console. Files and pipes use UTF-8.
/// </remarks>
internal sealed partial class WindowsConsole : SystemConsole
{
    private const int StandardOutput = -11;
    private const uint EscapeSequenceMode = 0x1 | 0x4; // ENABLE_PROCESSED_OUTPUT, ENABLE_VIRTUAL_TERMINAL_PROCESSING
    private const int BrokenPipe = unchecked((int)0x8007006D);
    private const int PipeIsClosing = unchecked((int)0x800700E8);
    private const int PipeIsNotConnected = unchecked((int)0x800700E9);
    private const char ControlZ = '\u001a';

    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false);
    private static readonly UnicodeEncoding Utf16 = new(bigEndian: false, byteOrderMark: false);

    private uint? _originalMode;

    /// <summary>Ctrl+Break maps to SIGQUIT, closing the window to SIGHUP, and a shutdown to SIGTERM.</summary>
    public override IReadOnlyList<PosixSignal> StopSignals => [.. base.StopSignals, PosixSignal.SIGQUIT];

    public override bool UsesCrLf => true;

    public override Encoding ErrorEncoding => Console.IsErrorRedirected ? Utf8 : Utf16;

    public override void Initialize()
    {
        Console.OutputEncoding = Utf16;
        if (!Console.IsInputRedirected)
            Console.InputEncoding = Utf16;
    }

    public override void RestoreSettings()
    {
        if (_originalMode is { } mode)
            _ = SetConsoleMode(GetStdHandle(StandardOutput), mode); // fails if the window is closed
    }

    public override bool TryEnableEscapeSequences()
    {
        var output = GetStdHandle(StandardOutput);
        if (!GetConsoleMode(output, out var mode))
            return false;
        if ((mode & EscapeSequenceMode) == EscapeSequenceMode)
            return true;
        _originalMode = mode;
        return SetConsoleMode(output, mode | EscapeSequenceMode);
    }

    public override bool TerminatesAfterHandler(PosixSignal signal) => signal is PosixSignal.SIGHUP or PosixSignal.SIGTERM;

    public override PipeReader OpenInput()
    {
        if (Console.IsInputRedirected)
            return base.OpenInput();
        var keyboardPipe = new Pipe();
        new Thread(() => CopyKeyboardInput(keyboardPipe.Writer)) { IsBackground = true, Name = "typed lines" }.Start();
        return keyboardPipe.Reader;
    }

    public override Stream OpenOutput() =>
        Console.IsOutputRedirected ? base.OpenOutput() : Encoding.CreateTranscodingStream(base.OpenOutput(), Utf16, Utf8);

    public override SafeFileHandle GetOutputHandle() => new(GetStdHandle(StandardOutput), ownsHandle: false);

    public override bool IsOutputClosedError(IOException error) => error.HResult is BrokenPipe or PipeIsClosing or PipeIsNotConnected;

    /// <summary>
    /// Copies keyboard input until a line starts with Ctrl+Z. The check is explicit because Windows treats Ctrl+Z as the end of input only
    /// when the console is read as bytes, not as UTF-16.
    /// </summary>
    private static void CopyKeyboardInput(PipeWriter target)
    {
        try
        {
            using var bytes = target.AsStream(leaveOpen: true);
            while (Console.ReadLine() is { } line && !line.StartsWith(ControlZ))
                bytes.Write(Utf8.GetBytes(line + "\r\n"));
            target.Complete();
        }
        catch (IOException error)
        {
            target.Complete(error);
        }
    }

    [LibraryImport("kernel32")]
    private static partial nint GetStdHandle(int handleId);

    [LibraryImport("kernel32")]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool GetConsoleMode(nint console, out uint mode);

    [LibraryImport("kernel32")]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool SetConsoleMode(nint console, uint mode);
}
