using Mosaik.Functions.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <content>Chooses between JSON and its binary form (docs/protocol/layouts.md#the-binary-form). A request is encoded before it has a route.</content>
internal sealed partial class CallerDriver
{
    /// <summary>Whether every bound handler reads binary requests. Callers read it without the lock, and an outdated value only costs a conversion.</summary>
    public bool SendsBinary { get; private set; }

    /// <summary>Converts the pending calls at once, because any of them may go to a new handler, and its size decides whether it can.</summary>
    private void ChooseForm()
    {
        var (signatures, sentBinary) = (_core.Routes.Select(static route => route.Signature).OfType<FunctionSignature>(), SendsBinary);
        SendsBinary = signatures.Any() && signatures.All(codecs.Signature.SharesBinaryForm);
        if (!sentBinary || SendsBinary)
            return;
        foreach (var call in _calls)
        {
            var request = ConvertIfNeeded(call.Request);
            Context.Budget.PendingCalls.Set(ref _countedBytes, _countedBytes + CallMemory.GetPendingBytes(request.Length) - CallMemory.GetPendingBytes(call.Request.Length));
            _core.ReplaceRequest(call, request);
        }
    }

    private byte[] ConvertIfNeeded(byte[] request) =>
        !SendsBinary && codecs.RequestConverter is { } converter && BinaryCodec.IsBinary(request) ? converter.ToJson(request).ToArray() : request;
}
