using Microsoft.AspNetCore.Http;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;

namespace Mosaik.Ui;

/// <summary>Serves the status of the continuous backup and its restore points to the dashboard.</summary>
internal sealed class BackupsEndpoint
{
    private int _isListing;

    public async Task HandleAsync(DashboardRequest request)
    {
        var groups = request.Node.Groups;
        var json = new JsonTree(); // stays empty if no backup is configured
        if (groups.Context.Backup is { Destination: { } store } backup)
        {
            var status = backup.GetStatus(groups.Drivers);
            json.Add("destination", status.Destination).Add("retention", status.Retention.TotalMilliseconds).Add("isEncrypted", status.IsEncrypted);
            var wantsRestorePoints = request.GetQueryText("view") == "points";
            if (wantsRestorePoints)
                json.AddList("groups", (await ListAsync(store, request.RequestAborted).ConfigureAwait(false)).Select(ToJson));
            else
                json.AddList("groups", status.Groups.Select(ToJson));
        }

        await request.WriteAsync(json).ConfigureAwait(false);
    }

    private static JsonTree ToJson(GroupBackupStatus group) => new JsonTree()
        .Add("key", group.Id.ToString("S", null)).Add("name", group.Name).Add("lag", group.Lag?.TotalMilliseconds)
        .Add("lastUpload", group.LastUploadAt).Add("error", group.Error).Add("exclusion", group.ExclusionReason);

    private static JsonTree ToJson(BackedUpGroup group) => new JsonTree()
        .Add("key", group.GroupDirectory).Add("name", group.Name).Add("bytes", group.Bytes)
        .AddList("problems", group.Problems.Select(static problem => problem.Message))
        .AddList("ranges", group.Ranges.Select(static range => new JsonTree().Add("from", range.From).Add("to", range.To)));

    /// <summary>Runs one listing at a time, because a listing reads the name of every object in the store.</summary>
    private async Task<List<BackedUpGroup>> ListAsync(BackupReader store, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _isListing, 1) == 1)
            throw new BadHttpRequestException("Another request is listing the backup store. Try again shortly.", StatusCodes.Status429TooManyRequests);
        try
        {
            return await store.ListAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Volatile.Write(ref _isListing, 0);
        }
    }
}
