//! A team's own application: from its rendered objects to a vector, and from a vector to running pods.
//!
//! ```text
//!   Config + objects, or a chart ─► RenderedStage ─┬─► Unpinned ─► Pinned ─► Artifacts ─► registry ─► Applications ─► Flux
//!                                   one per stage  ├─► setup:     what a project needs in a cluster
//!                                                  └─► preflight: what a release would harm there
//! ```
//!
//! All up to [`Artifacts`] is pure, so the same input gives the same vector. The caller reads the files, and runs Helm or
//! Kustomize. [`Applications`] is the domain that deploys such a vector.

pub use konfidence_sdk_application::{
    ApplicationError, Applications, Artifacts, Config, LiveError, LiveObjects, LiveRequest, LiveVerb, Object, Pinned,
    PushError, RenderedStage, Settings, Unpinned, VectorSource, resolve_image, warnings,
};

pub mod chart {
    //! A Helm chart: its package, its values, and the objects that it renders.
    //!
    //! 1. Add each file that `.helmignore` leaves to a [`Folder`], and make the [`Package`] once for all stages.
    //! 2. For each stage, merge its values files with [`values::of_stage`], and make a [`Rendering`].
    //! 3. Run Helm for both of its [`releases`](Rendering::releases), a second apart if it
    //!    [reads the clock](Rendering::reads_clock).
    //! 4. Give the two outputs to [`Rendering::finish`], in the same order.

    pub use konfidence_sdk_application::chart::{Folder, Package, Rendering};

    pub mod values {
        //! The values of a chart.

        pub use konfidence_sdk_application::chart::values::of_stage;
    }
}

pub mod forecast {
    //! The impact of a deployment that a team makes with its own tools, without an installation of Konfidence.
    //!
    //! ```text
    //!   CommandLine ─► the caller runs its dry runs ─► Proposal ─┬─► on_cluster: reads and dry runs ─┬─► Forecast ─► Report
    //!   files ───────► read_objects ─────────────────► Proposal ─┴─► after: other files ─────────────┘
    //! ```
    //!
    //! The caller runs the programs, reads the files and sends the requests. No finding and no error quotes a value of the
    //! command line or of an object.
    //!
    //! ```
    //! use konfidence_sdk::application::forecast::{Applier, Proposal, read_objects};
    //! use konfidence_sdk::application::impact::Effect;
    //!
    //! let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}";
    //! let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}}";
    //! let before = read_objects(&format!("{config}\n---\n{claim}"), "main.yaml")?;
    //! let proposal = Proposal::of_files(read_objects(config, "branch.yaml")?, Applier::Helm, Some("shop"));
    //! assert!(proposal.after(before).report(Effect::Breaks, &[]).stops);
    //! # Ok::<(), konfidence_sdk::application::forecast::ForecastError>(())
    //! ```

    pub use konfidence_sdk_application::forecast::{
        Applier, CommandLine, Connection, Forecast, ForecastError, Located, Proposal, Report, Request, Response,
        Server, read_objects,
    };
}

pub mod format {
    //! A pushed application in a registry.

    pub use konfidence_sdk_application::format::{StagePlan, find, read_objects};
}

pub mod impact {
    //! What a release does to the objects that run.

    pub use konfidence_sdk_application::impact::{Effect, Finding};
}

pub mod preflight {
    //! What a release would harm or lack in a cluster. The caller reads the live objects.

    pub use konfidence_sdk_application::preflight::{Adoption, refusals};
}

pub mod setup {
    //! The files that an admin applies before a project's first release.

    pub use konfidence_sdk_application::setup::files;
}
